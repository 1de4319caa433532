"""A service that sends what a test tells it to, and remembers what arrives.

Port 8000 takes commands as lines of JSON. Port 7000 receives datagrams and connections,
and port 7001 echoes datagrams. Port 7002 has a UDP socket that is never read.
"""

import contextlib
import json
import socket
import socketserver
import threading

UDP_SEGMENT = 103
arrived = []
servers = {}
held = []


def udp_socket(port):
    sock = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    sock.bind(("::", port))
    return sock


def remember(data, sender):
    arrived.append([data.decode("latin-1"), sender[0].removeprefix("::ffff:"), sender[1]])


def receive_datagrams():
    while True:
        remember(*inbox.recvfrom(65536))


def echo_datagrams():
    while True:
        echo.sendto(*echo.recvfrom(65536))


def receive_connections():
    while True:
        connection, sender = listener.accept()
        with connection:
            remember(connection.recv(65536), sender)


def send(host, text, port=7000, segment=0):
    inbox.setsockopt(socket.IPPROTO_UDP, UDP_SEGMENT, segment)
    inbox.sendto(text.encode("latin-1"), (host if ":" in host else f"::ffff:{host}", port))


def send_many(host, count):
    for number in range(count):
        send(host, str(number))


def ask(host, text):
    with socket.socket(type=socket.SOCK_DGRAM) as sock:
        sock.settimeout(10)
        sock.connect((host, 7001))
        sock.send(text.encode())
        return sock.recv(65536).decode()


def call(host, text, timeout_s=10, port=7000):
    with socket.create_connection((host, port), timeout_s) as sock:
        sock.sendall(text.encode())
        sock.recv(1)


def listen(port, host="::"):
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    servers[port] = socket.create_server((host, port), family=family, dualstack_ipv6=":" in host)


def stop_listening(port):
    servers.pop(port).close()


def connect(host, port):
    socket.create_connection((host, port), 10).close()


def hold(sock, is_sending):
    def work():
        with sock, contextlib.suppress(ConnectionError):
            while sock.send(bytes(1000)) if is_sending else sock.recv(1000):
                threading.Event().wait(0.001)
        held.remove(sock)

    held.append(sock)
    threading.Thread(target=work, daemon=True).start()


def hold_outgoing(host, port, count, is_sending):
    for _ in range(count):
        hold(socket.create_connection((host, port)), is_sending)


def hold_incoming(port, count, is_sending):
    for _ in range(count):
        hold(servers[port].accept()[0], is_sending)


def count_held():
    return len(held)


def take():
    return [arrived.pop(0) for _ in range(len(arrived))]


class Commands(socketserver.StreamRequestHandler):
    """Answers with the result of a function, or with the name of its error."""

    def handle(self):
        name, *arguments = json.loads(self.rfile.readline())
        try:
            result = globals()[name](*arguments)
        except OSError as error:
            result = type(error).__name__
        self.wfile.write(json.dumps(result).encode())


inbox, echo, unread = map(udp_socket, (7000, 7001, 7002))
unread.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1)
listener = socket.create_server(("::", 7000), family=socket.AF_INET6, dualstack_ipv6=True)
for work in (receive_datagrams, echo_datagrams, receive_connections):
    threading.Thread(target=work, daemon=True).start()
socketserver.ThreadingTCPServer(("", 8000), Commands).serve_forever()
