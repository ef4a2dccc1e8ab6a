// kafka-clients 4.4.0: commitTransaction() returns while a record is still unsent. The control calls flush() first.
import java.util.*;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.StringSerializer;

public class CommitOvertakes {
    public static void main(String[] control) {
        for (int thread = 0; thread < 16; thread++) new Thread(() -> {
            Map<String, Object> settings = Map.of("bootstrap.servers", "localhost:9092", "transactional.id", "bank-" + UUID.randomUUID());
            try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
                producer.initTransactions();
                for (int i = 0; i < 2000; i++) {
                    producer.beginTransaction();
                    producer.send(new ProducerRecord<>("ledger", "debit"));
                    producer.flush();
                    LockSupport.parkNanos(i % 50 * 1000); // Waking up may preempt the network thread.
                    var credit = producer.send(new ProducerRecord<>("ledger", "credit"));
                    if (control.length > 0) producer.flush();
                    producer.commitTransaction();
                    if (!credit.isDone()) System.out.println("transaction " + i + " was committed without its credit");
                }
            }
        }).start();
    }
}
