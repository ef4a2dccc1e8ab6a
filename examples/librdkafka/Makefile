CFLAGS = -std=gnu23 -O2 -Wall
LDLIBS = -lrdkafka

all: bin/shop bin/shop_again

bin/%: %.c
	mkdir -p bin
	$(CC) $(CFLAGS) -o $@ $< $(LDLIBS)
