// Exercises a release as trials do, so that the JVM can list the classes to put in the CDS archive.

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Rehearsal {
    private static final Duration PATIENCE = Duration.ofMinutes(3);
    private static final TopicPartition ORDERS = new TopicPartition("orders", 0);

    /** The arguments are the address of a broker, and the files with the settings of nodes 1 and 2. */
    public static void main(String[] arguments) {
        for (String settings : List.of(arguments[1], arguments[2])) {
            new Thread(() -> kafka.Kafka.main(new String[] {settings})).start();
        }
        var clients = new FutureTask<Void>(() -> {
            use(arguments[0]);
            return null;
        });
        new Thread(clients).start();
        try {
            clients.get(PATIENCE.toSeconds(), TimeUnit.SECONDS);
        } catch (Exception failure) {
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        Runtime.getRuntime().halt(0);
    }

    private static void use(String broker) throws Exception {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", broker,
            "transactional.id", "shop",
            "group.id", "billing",
            "auto.offset.reset", "earliest");
        Admin admin = Admin.create(settings);
        while (admin.describeCluster().nodes().get().size() < 2) {
            Thread.sleep(100);
        }
        admin.createTopics(List.of(new NewTopic(ORDERS.topic(), Map.of(0, List.of(1, 2))))).all().get();

        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        producer.initTransactions();
        producer.beginTransaction();
        producer.send(new ProducerRecord<>(ORDERS.topic(), "key", "value")).get();
        consumer.subscribe(List.of(ORDERS.topic()));
        while (consumer.poll(Duration.ofMillis(100)).isEmpty()) {}
        consumer.commitSync();
        producer.sendOffsetsToTransaction(Map.of(ORDERS, new OffsetAndMetadata(1)), consumer.groupMetadata());
        producer.commitTransaction();
        consumer.close();

        // Force a leader change and an ISR shrink.
        var alone = new NewPartitionReassignment(List.of(2));
        admin.alterPartitionReassignments(Map.of(ORDERS, Optional.of(alone))).all().get();
        Thread.sleep(1000);
    }
}
