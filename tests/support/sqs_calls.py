"""Calls to SQS, in the form of `talks.heard`."""

JOB = b'{"Messages": [{"Attributes": {}, "Body": "19.99", "ReceiptHandle": "a"}]}'
NO_JOB_IN_XML = b"<ReceiveMessageResponse><ReceiveMessageResult/></ReceiveMessageResponse>"


def _post(headers: bytes, body: bytes) -> bytes:
    return b">POST / HTTP/1.1\r\n%s\r\nContent-Length: %d\r\n\r\n%s" % (headers, len(body), body)


def json_request(action: bytes, more: bytes = b"") -> bytes:
    """Return a request in the JSON protocol."""
    body = b'{"QueueUrl": "http://sqs/1/orders"%s}' % more
    return _post(b"X-Amz-Target: AmazonSQS." + action, body)


def query_request(action: bytes, more: bytes = b"") -> bytes:
    """Return a request in the query protocol."""
    headers = b"Authorization: AWS4-HMAC-SHA256\r\nContent-Type: application/x-www-form-urlencoded"
    return _post(headers, b"QueueUrl=http%3A%2F%2Fsqs%2F1%2Forders&Action=" + action + more)


def replies(body: bytes) -> list[bytes]:
    """Return a reply with a length, one in chunks, and one that ends with its connection."""
    chunks = b"".join(b"%x\r\n%s\r\n" % (len(part), part) for part in (body[:1], body[1:], b""))
    return [
        b"<HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body),
        b"<HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" + chunks,
        b"<HTTP/1.0 200 OK\r\n\r\n" + body,
    ]
