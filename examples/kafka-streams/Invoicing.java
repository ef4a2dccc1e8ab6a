import java.io.FileReader;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.processor.api.ContextualFixedKeyProcessor;
import org.apache.kafka.streams.processor.api.FixedKeyRecord;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

/** Writes an invoice for each order, and numbers the invoices of each customer. */
public class Invoicing extends ContextualFixedKeyProcessor<String, String, String> {
    public static void main(String[] args) throws Exception {
        var config = new Properties();
        config.load(new FileReader(args[0]));
        config.put("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
        var builder = new StreamsBuilder();
        builder.addStateStore(
                Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore("numbers"), Serdes.String(), Serdes.Long()));
        builder.stream("orders", Consumed.with(Serdes.String(), Serdes.String()))
                .processValues(Invoicing::new, "numbers")
                .to("invoices", Produced.with(Serdes.String(), Serdes.String()));
        new KafkaStreams(builder.build(), config).start();
    }

    @Override
    public void process(FixedKeyRecord<String, String> order) {
        KeyValueStore<String, Long> numbers = context().getStateStore("numbers");
        Long last = numbers.get(order.key());
        long number = last == null ? 1 : last + 1;
        numbers.put(order.key(), number);
        context().forward(order.withValue("{\"number\": %d, \"order\": %s}".formatted(number, order.value())));
    }
}
