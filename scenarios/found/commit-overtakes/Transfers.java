import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes a debit and a credit in each transaction. It commits 300 transactions and aborts 300, in turn. */
public class Transfers {
    /** The arguments say when to call flush(): before commit, before abort, or both. */
    public static void main(String[] flushesBefore) throws Exception {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"),
            "transactional.id", "bank");
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            for (int transfer = 0; transfer < 600; transfer++) {
                String end = transfer % 2 == 0 ? "commit" : "abort";
                producer.beginTransaction();
                producer.send(new ProducerRecord<>("ledger", end + "-debit-" + transfer)).get();
                producer.send(new ProducerRecord<>("ledger", end + "-credit-" + transfer));
                if (List.of(flushesBefore).contains(end)) {
                    producer.flush();
                }
                if (end.equals("commit")) {
                    producer.commitTransaction();
                } else {
                    producer.abortTransaction();
                }
            }
        }
    }
}
