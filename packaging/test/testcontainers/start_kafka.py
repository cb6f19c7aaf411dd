import subprocess
import sys

from testcontainers.community.kafka import KafkaContainer


def run_tests(bootstrap_servers):
    subprocess.run([*sys.argv[1:], bootstrap_servers], check=True)


with KafkaContainer("sluice:8.0.0").with_kraft() as kafka:
    run_tests(kafka.get_bootstrap_server())

with KafkaContainer("sluice:8.0.1.0").with_kraft() as kafka:
    run_tests(kafka.get_bootstrap_server())

# Without with_kraft(), the module starts a ZooKeeper in the container.
with KafkaContainer("sluice:8.0.0") as kafka:
    run_tests(kafka.get_bootstrap_server())
