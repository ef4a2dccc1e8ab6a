import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes ten orders, each in a transaction of its own. It aborts a transaction whose commit fails, as the Javadoc says. */
public class Orders {
    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"),
            "transactional.id", "shop",
            "request.timeout.ms", 2000,
            "delivery.timeout.ms", 5000);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            for (int order = 0; order < 10; order++) {
                producer.beginTransaction();
                producer.send(new ProducerRecord<>("orders", "order-" + order));
                try {
                    producer.commitTransaction();
                } catch (KafkaException failure) {
                    producer.abortTransaction();
                }
            }
        }
    }
}
