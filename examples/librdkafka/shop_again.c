/* Writes the orders of a day to Kafka. */
#include <librdkafka/rdkafka.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Resends an order that did not reach the broker in time. */
static void delivered(rd_kafka_t *producer, const rd_kafka_message_t *order, void *opaque) {
    if (order->err)
        rd_kafka_producev(producer, RD_KAFKA_V_TOPIC("orders"), RD_KAFKA_V_VALUE(order->payload, order->len),
                          RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_END);
}

int main(void) {
    char error[512];
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    rd_kafka_conf_set(conf, "bootstrap.servers", getenv("KAFKA_BOOTSTRAP_SERVERS"), error, sizeof error);
    rd_kafka_conf_set(conf, "message.timeout.ms", "5000", error, sizeof error);
    rd_kafka_conf_set_dr_msg_cb(conf, delivered);
    rd_kafka_t *producer = rd_kafka_new(RD_KAFKA_PRODUCER, conf, error, sizeof error);
    if (!producer) {
        fprintf(stderr, "%s\n", error);
        return 1;
    }
    for (int number = 0; number < 200; number++) {
        char order[32];
        int length = snprintf(order, sizeof order, "order-%d", number);
        rd_kafka_producev(producer, RD_KAFKA_V_TOPIC("orders"), RD_KAFKA_V_VALUE(order, length),
                          RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_END);
        rd_kafka_poll(producer, 100);
    }
    rd_kafka_flush(producer, 60 * 1000);
    rd_kafka_destroy(producer);
    return 0;
}
