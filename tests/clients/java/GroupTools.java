import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.function.Consumer;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.internals.Exit;
import org.apache.kafka.tools.FeatureCommand;
import org.apache.kafka.tools.GroupsCommand;
import org.apache.kafka.tools.consumer.group.ConsumerGroupCommand;

/** Runs Kafka's tools for groups on a group with a member of each protocol, and then on the empty group: ADDRESS. */
public class GroupTools {
    static String address;
    static volatile boolean stopped;

    public static void main(String[] arguments) throws Exception {
        address = arguments[0];
        Exit.setExitProcedure((code, message) -> System.out.println("exit " + code));
        Map<String, Object> cluster = Map.of("bootstrap.servers", address);
        try (Admin admin = Admin.create(cluster);
                var producer = new KafkaProducer<>(cluster, new StringSerializer(), new StringSerializer())) {
            for (String topic : List.of("classic", "consumer")) {
                admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1))).all().get();
                for (int number = 0; number < 5; number++) {
                    producer.send(new ProducerRecord<>(topic, 0, 1_000_000_000_000L + 1000 * number, "k", "v")).get();
                }
            }
        }
        Thread classic = member("classic");
        Thread consumer = member("consumer");
        for (String action : List.of("--list", "--list --type --state", "--list --type classic")) {
            consumerGroups(action);
        }
        for (String action : List.of("", " --verbose", " --members", " --members --verbose", " --state --verbose")) {
            consumerGroups("--describe --group both" + action);
        }
        for (String filter : List.of("", " --consumer", " --group-type classic", " --protocol consumer")) {
            run("kafka-groups", GroupsCommand::main, "--list" + filter);
        }
        consumerGroups("--delete --group both");
        consumerGroups("--delete-offsets --group both --topic consumer");
        consumerGroups("--reset-offsets --group both --all-topics --to-earliest --execute");
        stopped = true;
        classic.join();
        consumer.join();
        for (String to : List.of("--to-earliest", "--shift-by 3", "--to-current", "--to-latest", "--to-offset 1",
                "--by-duration PT1H", "--to-datetime 2001-09-09T01:46:42.000Z", "--to-offset 4 --export")) {
            consumerGroups("--reset-offsets --group both --topic consumer --execute " + to);
        }
        consumerGroups("--delete-offsets --group both --topic classic");
        consumerGroups("--describe --group both");
        consumerGroups("--delete --group both");
        consumerGroups("--list");
        run("kafka-features", FeatureCommand::main, "disable --feature group.version");
        run("kafka-features", FeatureCommand::main, "upgrade --feature group.version=1");
        run("kafka-features", FeatureCommand::main, "upgrade --release-version 4.4");
        run("kafka-features", FeatureCommand::main, "downgrade --feature kraft.version=0");
    }

    /** Starts a member that reads the topic with the name of its protocol. Returns when it has committed all of it. */
    static Thread member(String protocol) throws InterruptedException {
        Map<String, Object> settings = new java.util.HashMap<>(Map.of("bootstrap.servers", address, "group.id", "both",
            "client.id", protocol, "group.protocol", protocol, "auto.offset.reset", "earliest"));
        if (protocol.equals("classic")) {
            settings.put("heartbeat.interval.ms", 100);
        }
        CountDownLatch committed = new CountDownLatch(1);
        Thread thread = new Thread(() -> {
            try (var member = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
                member.subscribe(List.of(protocol));
                for (int count = 0; !stopped; ) {
                    count += member.poll(Duration.ofMillis(100)).count();
                    if (count == 5 && committed.getCount() > 0) {
                        member.commitSync();
                        committed.countDown();
                    }
                }
            }
        });
        thread.start();
        committed.await();
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", address))) {
            while (!admin.describeConsumerGroups(List.of("both")).all().get().get("both").groupState().toString().equals("Stable")) {
                Thread.sleep(50);
            }
        } catch (java.util.concurrent.ExecutionException failed) {
            throw new IllegalStateException(failed);
        }
        return thread;
    }

    static void consumerGroups(String action) {
        run("kafka-consumer-groups", ConsumerGroupCommand::main, action);
    }

    /** Prints a tool's output without ids, ports and padding. Its lines are sorted, because members have no order. */
    static void run(String name, Consumer<String[]> tool, String action) {
        PrintStream out = System.out;
        var printed = new ByteArrayOutputStream();
        System.setOut(new PrintStream(printed));
        tool.accept(("--bootstrap-server " + address + " " + action).split(" "));
        System.setOut(out);
        out.println("$ " + name + " " + action);
        printed.toString().lines().filter(line -> !line.isBlank() && !line.equals("exit 0"))
            .map(line -> line.replaceAll("\\S+(?= +/127)", "<member>").replaceAll("\\S+:\\d+ +\\(\\d+\\)", "<broker>"))
            .map(line -> "  " + line.trim().replaceAll("\\s+", " ")).sorted().forEach(out::println);
    }
}
