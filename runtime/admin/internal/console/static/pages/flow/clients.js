// Lines to paste into a Kafka client, with this cluster's addresses.
import { openDialog } from '../../lib/dialog.js';
import { h } from '../../lib/dom.js';
import { snippet } from '../../lib/ui.js';

/** @param {API.Overview} overview */
export function showClients({ nodes, topics }) {
  const brokers = (nodes ?? []).flatMap((n) => n.kafka || []).slice(0, 3), servers = brokers.join(',');
  const topic = topics?.find((t) => !t.internal)?.name ?? 'orders';
  const lines = {
    sluice: `sluice topic consume ${topic} --offset -5 --bootstrap-server ${servers}`,
    kcat: `kcat -b ${servers} -C -t ${topic} -o -5 -e`,
    Java: `props.put("bootstrap.servers", "${servers}");`,
    'Python (confluent-kafka)': `Consumer({"bootstrap.servers": "${servers}", "group.id": "mine"})`,
    'Go (franz-go)': `kgo.NewClient(kgo.SeedBrokers(${brokers.map((b) => `"${b}"`).join(', ')}), kgo.ConsumeTopics("${topic}"))`,
  };
  openDialog('Connect a client', { wide: true },
    h('p', { class: 'muted' }, 'Any Kafka client works. If the listener has TLS or SASL, add those settings.'),
    Object.entries(lines).map(([client, line]) => h('div', { class: 'field' }, h('h3', null, client), snippet(line))));
}
