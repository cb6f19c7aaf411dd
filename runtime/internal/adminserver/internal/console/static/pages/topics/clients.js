// Lines to paste, for a first record in and out of a topic.
import { h } from '../../lib/dom.js';
import { session } from '../../lib/session.js';
import { notice, panel, snippet } from '../../lib/ui.js';

/** The controller allows only letters, digits and ._- in a topic's name, so it needs no escaping. @param {API.TopicDetail} detail */
export function clientLines({ topic: { name }, brokers }) {
  const listening = brokers?.filter((b) => b.address) ?? [];
  const address = (listening.find((b) => b.name === session.node) ?? listening[0])?.address;
  if (!address) return notice('info', 'No node has a Kafka listener, so only agents reach this topic. Start one with --kafka HOST:PORT.');
  const clients = {
    sluice: [`echo hello | sluice topic produce ${name} --bootstrap-server ${address}`, `sluice topic consume ${name} --bootstrap-server ${address}`],
    kcat: [`echo hello | kcat -b ${address} -P -t ${name}`, `kcat -b ${address} -C -t ${name} -o -5 -e`],
    Python: [`from confluent_kafka import Producer
p = Producer({"bootstrap.servers": "${address}"})
p.produce("${name}", b"hello")
p.flush()`],
    Java: [`Map<String, Object> config = Map.of("bootstrap.servers", "${address}");
try (var p = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
    p.send(new ProducerRecord<>("${name}", "hello")).get();
}`],
    Go: [`client, err := kgo.NewClient(kgo.SeedBrokers("${address}")) // franz-go
if err == nil {
    err = client.ProduceSync(ctx, &kgo.Record{Topic: "${name}", Value: []byte("hello")}).FirstErr()
}`],
  };
  return h('div', { class: 'stack' },
    (session.passwordLogin || session.tokenLogin) && notice('info', 'If the listener needs TLS or SASL, add your client’s security settings: for sluice, --command-config FILE.'),
    h('div', { class: 'columns topics-clients' }, Object.entries(clients).map(([client, lines]) => panel(client, null, lines.map(snippet)))));
}
