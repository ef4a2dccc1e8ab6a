services:
  billing:
    build:
      context: .
      dockerfile_inline: |
        FROM python:3.12
        RUN pip install confluent-kafka 'psycopg[binary]'
        COPY billing.py .
    command: python3 billing.py
    restart: on-failure
    environment:
      BROKERS: kafka:9092
      DATABASE_URL: postgresql://billing:secret@db/billing
  db:
    image: postgres:17
    environment:
      POSTGRES_USER: billing
      POSTGRES_PASSWORD: secret
    volumes:
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql
  kafka:
    image: apache/kafka:4.1.0
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
