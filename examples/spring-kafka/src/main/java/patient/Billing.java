package patient;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.util.backoff.FixedBackOff;
import org.springframework.web.client.RestClient;

/** Charges the customer of each order. */
@SpringBootApplication
public class Billing {
    private final RestClient payments = RestClient.create("http://payments");

    public static void main(String[] args) {
        SpringApplication.run(Billing.class, args);
    }

    @KafkaListener(topics = "orders", groupId = "billing")
    void charge(String order) {
        payments.post().uri("/charges").body(order).retrieve().toBodilessEntity();
    }

    /** Retries each order until it succeeds. By default Spring skips it after ten attempts. */
    @Bean
    DefaultErrorHandler tryForever() {
        return new DefaultErrorHandler(new FixedBackOff(1000, FixedBackOff.UNLIMITED_ATTEMPTS));
    }
}
