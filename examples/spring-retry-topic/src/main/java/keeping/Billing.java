package keeping;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.kafka.annotation.BackOff;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.RetryableTopic;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.web.client.RestClient;

/** Charges the customer of each order. An order that fails is tried twice more, through the topic orders-retry. */
@SpringBootApplication
@EnableScheduling
public class Billing {
    private final RestClient payments = RestClient.create("http://payments");

    public static void main(String[] args) {
        SpringApplication.run(Billing.class, args);
    }

    @RetryableTopic(attempts = "3", backOff = @BackOff(delay = 1000))
    @KafkaListener(topics = "orders", groupId = "billing")
    void charge(String order) {
        payments.post().uri("/charges").body(order).retrieve().toBodilessEntity();
    }
}
