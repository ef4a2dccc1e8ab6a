import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class KafkaClients {
    private static final Duration POLL = Duration.ofSeconds(1);
    private static volatile boolean stopping;

    public static void main(String[] args) throws Exception {
        var closed = new CountDownLatch(1);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            stopping = true;
            try {
                closed.await();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }));
        try {
            switch (args[args.length - 1]) {
                case "consumer" -> consume();
                case "producer" -> produce();
                case "pipeline" -> pipeline(false);
                case "aborting" -> pipeline(true);
                default -> throw new IllegalArgumentException("unknown role");
            }
        } finally {
            closed.countDown();
        }
    }

    private static void consume() throws Exception {
        try (var consumer = consumer(Map.of())) {
            // close() commits all that poll() has returned, so the whole batch is finished first.
            while (!stopping) {
                for (var order : consumer.poll(POLL)) {
                    Thread.sleep(100);
                    System.out.println("charged " + order.value());
                }
            }
        }
    }

    private static void produce() throws Exception {
        var run = Integer.toHexString(new Random().nextInt());
        try (var producer = producer(Map.of())) {
            for (int i = 0; i < 40 && !stopping; i++) {
                var value = "order-" + run + "-" + i;
                producer.send(new ProducerRecord<>("orders", "customer-" + i % 5, value), (metadata, error) -> {
                    if (error == null) {
                        System.out.println("confirmed " + value);
                    } else {
                        System.err.println("failed to send " + value + ": " + error);
                    }
                });
                if (i % 10 != 8) {
                    Thread.sleep(100);
                }
            }
        }
    }

    /** An error ends the process with 1, and its successor's initTransactions() aborts the transaction. */
    private static void pipeline(boolean aborts) throws Exception {
        var random = new Random();
        try (var producer = producer(Map.of("transactional.id", System.getenv("MEMBER")));
             var consumer = consumer(Map.of("enable.auto.commit", false, "isolation.level", "read_committed"))) {
            producer.initTransactions();
            while (!stopping) {
                var orders = consumer.poll(POLL);
                if (orders.isEmpty()) {
                    continue;
                }
                if (aborts && random.nextBoolean()) {
                    producer.beginTransaction();
                    orders.forEach(order -> producer.send(new ProducerRecord<>("invoices", order.key(), order.value())));
                    Thread.sleep(1 + random.nextInt(60));
                    producer.abortTransaction();
                }
                producer.beginTransaction();
                for (var order : orders) {
                    Thread.sleep(100);
                    producer.send(new ProducerRecord<>("invoices", order.key(), order.value()));
                }
                producer.sendOffsetsToTransaction(orders.nextOffsets(), consumer.groupMetadata());
                producer.commitTransaction();
            }
        }
    }

    private static KafkaConsumer<String, String> consumer(Map<String, Object> extra) {
        var settings = settings(extra);
        settings.put("group.id", "billing");
        settings.put("auto.offset.reset", "earliest");
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("orders"));
        return consumer;
    }

    private static KafkaProducer<String, String> producer(Map<String, Object> extra) {
        return new KafkaProducer<>(settings(extra), new StringSerializer(), new StringSerializer());
    }

    private static Map<String, Object> settings(Map<String, Object> extra) {
        var settings = new HashMap<>(extra);
        settings.put("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
        return settings;
    }
}
