import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.utils.internals.Exit;
import org.apache.kafka.tools.consumer.group.ShareGroupCommand;

/** A share group with Kafka's own client and its tool, before and after a restart of the brokers. */
public class Shares {
    static KafkaShareConsumer<String, String> member() {
        KafkaShareConsumer<String, String> member = new KafkaShareConsumer<>(
            Transactions.settings("group.id", "workers", "share.acknowledgement.mode", "explicit", "fetch.max.wait.ms", 100));
        member.subscribe(List.of("jobs"));
        return member;
    }

    /** Takes so many records, and prints each with its delivery. */
    static void take(String what, KafkaShareConsumer<String, String> member, int count, Function<String, AcknowledgeType> word) {
        List<String> got = new ArrayList<>();
        while (got.size() < count) {
            // Each poll starts a fetch. After one that timed out as its records arrived, the next would acquire the released
            // ones unseen, and use up a delivery. So a poll lasts until it has records.
            var records = member.poll(Duration.ofMinutes(2));
            if (records.isEmpty()) {
                throw new IllegalStateException(what + ": only " + got);
            }
            for (ConsumerRecord<String, String> record : records) {
                got.add(record.value() + "#" + record.deliveryCount().get());
                member.acknowledge(record, word.apply(record.value()));
            }
        }
        System.out.println(what + ": " + got + " " + member.commitSync().values());
    }

    static void tool(String arguments) {
        PrintStream out = System.out;
        ByteArrayOutputStream printed = new ByteArrayOutputStream();
        System.setOut(new PrintStream(printed));
        ShareGroupCommand.main(("--bootstrap-server " + Transactions.bootstrap + " " + arguments).split(" "));
        System.setOut(out);
        out.println("kafka-share-groups " + arguments);
        printed.toString().lines().filter(line -> !line.isBlank()).forEach(line -> out.println("  " + line.trim().replaceAll(" +", " ")));
    }

    static void before() throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", Transactions.bootstrap))) {
            admin.createTopics(List.of(new NewTopic("jobs", 1, (short) 1))).all().get();
            List<AlterConfigOp> settings = new ArrayList<>();
            Map.of("share.auto.offset.reset", "earliest", "share.isolation.level", "read_committed", "share.delivery.count.limit", "3")
                .forEach((name, value) -> settings.add(new AlterConfigOp(new ConfigEntry(name, value), AlterConfigOp.OpType.SET)));
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, "workers"), settings)).all().get();
        }
        try (KafkaProducer<String, String> producer = Transactions.transactional()) {
            for (String values : List.of("aborted", "good poison bad later")) {
                producer.beginTransaction();
                for (String value : values.split(" ")) {
                    producer.send(new ProducerRecord<>("jobs", value));
                }
                producer.flush();
                if (values.equals("aborted")) {
                    producer.abortTransaction();
                } else {
                    producer.commitTransaction();
                }
            }
        }
        try (KafkaShareConsumer<String, String> member = member()) {
            Map<String, AcknowledgeType> words = Map.of("good", AcknowledgeType.ACCEPT, "bad", AcknowledgeType.REJECT);
            take("first", member, 4, value -> words.getOrDefault(value, AcknowledgeType.RELEASE));
        }
        tool("--list");
    }

    static void after() {
        try (KafkaShareConsumer<String, String> member = member()) {
            take("released ones come again", member, 3, value -> value.equals("later") ? AcknowledgeType.ACCEPT : AcknowledgeType.RELEASE);
            System.out.println("given up: " + member.poll(Duration.ofMillis(500)).count() + " more");
        }
        tool("--reset-offsets --group workers --topic jobs --to-earliest --execute");
        tool("--describe --group workers");
        try (KafkaShareConsumer<String, String> member = member()) {
            take("from the beginning", member, 4, value -> value.equals("later") ? AcknowledgeType.RENEW : AcknowledgeType.ACCEPT);
            take("a renewed one is still there", member, 1, value -> AcknowledgeType.ACCEPT);
        }
        tool("--delete-offsets --group workers --topic jobs");
        tool("--delete --group workers");
        tool("--list");
    }

    public static void main(String[] arguments) throws Exception {
        Transactions.bootstrap = arguments[0];
        Exit.setExitProcedure((code, message) -> { });
        if (arguments[1].equals("before")) {
            before();
        } else {
            after();
        }
    }
}
