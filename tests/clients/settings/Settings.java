import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import kafka.server.KafkaConfig;
import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.coordinator.group.GroupConfig;
import org.apache.kafka.storage.internals.log.LogConfig;

/** Asks Apache Kafka about its settings, in the format of librdkafka.py: Settings [FILE]. */
public class Settings {
    static final Map<String, Map<String, ConfigDef.ConfigKey>> SIDES = Map.of(
        "producer", ProducerConfig.configDef().configKeys(),
        "consumer", ConsumerConfig.configDef().configKeys(),
        "broker", KafkaConfig.configDef().configKeys(),
        "topic", LogConfig.configKeys(),
        "group", GroupConfig.CONFIG_DEF.configKeys());

    public static void main(String[] arguments) throws Exception {
        if (arguments.length == 0) {
            SIDES.forEach((side, keys) -> keys.values().forEach(key -> describe(side, key)));
            return;
        }
        String address = hangUp();
        for (String question : Files.readAllLines(Path.of(arguments[0]))) {
            try {
                System.out.println("accepted\t" + answer(question.split("\t", -1), address));
            } catch (KafkaException | IllegalArgumentException error) {
                System.out.println("rejected\t" + (error.getCause() == null ? error : error.getCause()));
            }
        }
    }

    /** Returns the address of a server that closes each connection. A producer connects as soon as it exists. */
    static String hangUp() throws IOException {
        var server = new ServerSocket(0, 1000, InetAddress.ofLiteral("127.0.0.1"));
        Thread.ofPlatform().daemon().start(() -> {
            try {
                while (true) {
                    server.accept().close();
                }
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
        });
        return "127.0.0.1:" + server.getLocalPort();
    }

    /** The samples are the words and numbers with which the validator describes itself. */
    static void describe(String side, ConfigDef.ConfigKey key) {
        String samples = key.validator == null ? "" : key.validator.toString().replaceAll("\\.\\.\\.|[^\\w.-]", " ").strip();
        System.out.println(String.join("\t", side, key.name, text(key.hasDefault() ? key.defaultValue : null), samples.replaceAll(" +", "\t")));
    }

    static String answer(String[] fields, String address) {
        ConfigDef.ConfigKey key = SIDES.get(fields[1]).get(fields[2]);
        Object value = ConfigDef.parseType(key.name, fields[3], key.type);
        if (key.validator != null) {
            key.validator.ensureValid(key.name, value);
        }
        if (fields[0].equals("client")) {
            Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", address));
            for (int index = 2; index < fields.length; index += 2) {
                config.put(fields[index], fields[index + 1]);
            }
            Runnable close;
            if (fields[1].equals("producer")) {
                var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
                close = () -> producer.close(Duration.ZERO);
            } else if (key.name.startsWith("share.")) {
                var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
                close = () -> consumer.close(Duration.ZERO);
            } else {
                var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
                close = () -> consumer.close(CloseOptions.timeout(Duration.ZERO));
            }
            // Even without a timeout, a producer first sits out its retry backoff, which may be years.
            Thread.ofPlatform().daemon().start(close);
        }
        return text(value);
    }

    static String text(Object value) {
        return switch (value) {
            case null -> "";
            case List<?> list -> list.stream().map(Settings::text).collect(Collectors.joining(","));
            case Class<?> type -> type.getName();
            case org.apache.kafka.common.config.types.Password password -> password.value();
            default -> value.toString();
        };
    }
}
