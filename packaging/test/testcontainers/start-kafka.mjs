import { execFileSync } from "node:child_process";
import { KafkaContainer } from "@testcontainers/kafka";
import { Wait } from "testcontainers";

function runTests(bootstrapServers) {
  execFileSync(process.argv[2], [...process.argv.slice(3), bootstrapServers], { stdio: "inherit" });
}

const kafka = await new KafkaContainer("sluice:8.0.0")
  .withWaitStrategy(Wait.forLogMessage("Kafka Server started"))
  .start();
runTests(`${kafka.getHost()}:${kafka.getMappedPort(9093)}`);
await kafka.stop();

const release = await new KafkaContainer("sluice:8.0.1.0").withWaitStrategy(Wait.forLogMessage("Kafka Server started")).start();
runTests(`${release.getHost()}:${release.getMappedPort(9093)}`);
await release.stop();
