// Kafka Streams 4.4.0: after a restart, a late record replaces the count of a closed window. The control does not restart.
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;

public class WindowReopens {
    static final String ORDERS = "orders-" + UUID.randomUUID(), COUNTS = ORDERS + "-counts";
    static final long START = (System.currentTimeMillis() / 60_000 - 60) * 60_000; // A whole minute, an hour ago.
    static final Map<String, List<Long>> FIRST_WINDOW = new TreeMap<>();

    public static void main(String[] control) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", "localhost:9092", "group.id", COUNTS,
                "isolation.level", "read_committed", "auto.offset.reset", "earliest");
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
                var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new LongDeserializer())) {
            consumer.subscribe(List.of(COUNTS));
            send(producer, 0, 1, 1_000_000); // The third record closes the first window.
            var streams = start();
            readUntilFinal(consumer, 1);
            if (control.length == 0) {
                streams.close();
                streams = start();
            }
            send(producer, 2, 2_000_000); // The late record, and one that closes the second window.
            readUntilFinal(consumer, 1_000_000);
            streams.close();
            System.out.println(FIRST_WINDOW);
        }
    }

    static KafkaStreams start() {
        var builder = new StreamsBuilder();
        var counts = builder.stream(ORDERS, Consumed.with(Serdes.String(), Serdes.String())).groupByKey()
                .windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMinutes(1), Duration.ofSeconds(10))).count();
        var output = Produced.with(Serdes.String(), Serdes.Long());
        counts.toStream((window, count) -> "updates").to(COUNTS, output);
        counts.suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()))
                .toStream((window, count) -> "final").to(COUNTS, output);
        // With a static member, the restart need not wait for the old session to expire.
        var streams = new KafkaStreams(builder.build(), new StreamsConfig(Map.of("bootstrap.servers", "localhost:9092",
                "application.id", ORDERS, "processing.guarantee", "exactly_once_v2", "group.instance.id", "shop")));
        streams.start();
        return streams;
    }

    static void send(Producer<String, String> producer, long... times) throws Exception {
        for (long time : times) producer.send(new ProducerRecord<>(ORDERS, 0, START + time, "customer", "order")).get();
    }

    /** Reads up to the final count of the window whose newest record has this time. */
    static void readUntilFinal(KafkaConsumer<String, Long> consumer, long time) {
        for (boolean done = false; !done; ) for (var count : consumer.poll(Duration.ofSeconds(1))) {
            if (count.timestamp() < START + 60_000) FIRST_WINDOW.computeIfAbsent(count.key(), key -> new ArrayList<>()).add(count.value());
            done |= count.key().equals("final") && count.timestamp() == START + time;
        }
    }
}
