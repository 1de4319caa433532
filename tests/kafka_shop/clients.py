"""Three clients of Kafka behind one interface, with their default settings unless FIXED is set."""

import asyncio
import os
import threading

SERVER, TOPIC = "kafka:9092", "orders"
GROUP = {"bootstrap_servers": SERVER, "group_id": "billing", "auto_offset_reset": "earliest"}
IS_FIXED = bool(os.environ.get("FIXED"))


def confluent_sender():
    """Return a function that sends an order, and raises an error unless the broker has it."""
    from confluent_kafka import KafkaException, Producer

    settings = {"enable.idempotence": True} if IS_FIXED else {}
    producer = Producer({"bootstrap.servers": SERVER, **settings})
    producer.list_topics(TOPIC)

    def send(order):
        errors = []
        producer.produce(TOPIC, order, on_delivery=lambda error, _: errors.append(error))
        producer.flush()
        if any(errors):
            raise KafkaException(*errors)

    return send


def confluent_consume(bill):
    """Call `bill` with the offset and the value of each record."""
    from confluent_kafka import Consumer

    settings = {name.replace("_", "."): value for name, value in GROUP.items()}
    if IS_FIXED:
        settings |= {"check.crcs": True, "enable.auto.offset.store": False}
    consumer = Consumer(settings)
    consumer.subscribe([TOPIC])
    while True:
        record = consumer.poll()
        if record.error():
            print(record.error(), flush=True)
            continue
        bill(record.offset(), record.value())
        if IS_FIXED:
            consumer.store_offsets(record)


def kafka_python_sender():
    """See `confluent_sender`."""
    from kafka import KafkaProducer

    producer = KafkaProducer(bootstrap_servers=SERVER)
    producer.partitions_for(TOPIC)
    return lambda order: producer.send(TOPIC, order).get()


def kafka_python_consume(bill):
    """See `confluent_consume`."""
    from kafka import KafkaConsumer
    from kafka.errors import KafkaError

    consumer = KafkaConsumer(TOPIC, **GROUP)
    while True:
        try:
            record = next(consumer)
        except KafkaError as error:
            print(repr(error), flush=True)
            consumer.close()  # after a wrong CRC, it delivers nothing more
            consumer = KafkaConsumer(TOPIC, **GROUP)
            continue
        bill(record.offset, record.value)


def aiokafka_sender():
    """See `confluent_sender`."""
    from aiokafka import AIOKafkaProducer

    async def start():
        producer = AIOKafkaProducer(bootstrap_servers=SERVER, enable_idempotence=IS_FIXED)
        await producer.start()
        await producer.partitions_for(TOPIC)
        return producer

    loop = asyncio.new_event_loop()
    producer = loop.run_until_complete(start())
    threading.Thread(target=loop.run_forever, daemon=True).start()

    def send(order):
        asyncio.run_coroutine_threadsafe(producer.send_and_wait(TOPIC, order), loop).result()

    return send


def aiokafka_consume(bill):
    """See `confluent_consume`."""
    from aiokafka import AIOKafkaConsumer
    from aiokafka.errors import KafkaError

    async def consume():
        async with AIOKafkaConsumer(TOPIC, enable_auto_commit=not IS_FIXED, **GROUP) as consumer:
            while True:
                try:
                    record = await consumer.getone()
                    await asyncio.to_thread(bill, record.offset, record.value)
                    if IS_FIXED:
                        await consumer.commit()
                except KafkaError as error:
                    print(repr(error), flush=True)

    asyncio.run(consume())


CLIENTS = {
    "confluent-kafka": (confluent_sender, confluent_consume),
    "kafka-python": (kafka_python_sender, kafka_python_consume),
    "aiokafka": (aiokafka_sender, aiokafka_consume),
}
