package clientprops_test

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func writeFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "jaas.conf")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// channelClient is the producer of a Kafka channel in an agent with these system properties.
func channelClient(system map[string]string, settings ...string) (*clientprops.Client, error) {
	texts := map[string]string{}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		texts["kafka.producer."+name] = value
	}
	s := topologies.SettingsOf(kinds.Channel, "kafka", texts)
	topology := &topologies.Topology{Agents: []topologies.Agent{{Channels: []topologies.Component{{Kind: s.Kind(), Settings: s}}}}}
	clientprops.AddSystem(topology, system)
	return clientprops.Of(clientprops.Producer, topology.Agents[0].Channels[0].Settings, "kafka.producer.")
}

func TestSystemPropertiesAndTheEnvironmentStandInForSettings(t *testing.T) {
	id, stranger := newIdentity(t), newIdentity(t)
	fake := kfake.MustCluster(kfake.NumBrokers(1), kfake.EnableSASL(), kfake.Superuser("PLAIN", "flume", `a"\b`),
		kfake.TLS(&tls.Config{Certificates: []tls.Certificate{id.Certificate}, ClientAuth: tls.RequireAnyClientCert}))
	defer fake.Close()
	login := writeFile(t, `Client { a.PlainLoginModule required username="zk" password="zk"; };
KafkaClient { a.ScramLoginModule optional username="other" password="other"; a.PlainLoginModule required username="${who}" password="a\"\\b"; };`)
	right := map[string]string{"javax.net.ssl.trustStore": id.file, "javax.net.ssl.keyStore": id.file, jaas.FileProperty: login, "who": "flume"}
	wrong := map[string]string{"javax.net.ssl.trustStore": stranger.file, "javax.net.ssl.keyStore": "/no/such/file", jaas.FileProperty: "/no/such/file"}
	options := func(properties map[string]string) (text string) {
		for name, value := range properties {
			text += " -D" + name + "=" + value
		}
		return text
	}
	for name, c := range map[string]struct {
		system, env map[string]string
		own         []string
		command     bool
	}{
		"-D before JAVA_OPTS":            {system: right, env: map[string]string{"JAVA_OPTS": options(wrong)}},
		"JAVA_OPTS before FLUME_SSL":     {env: map[string]string{"JAVA_OPTS": options(right), "FLUME_SSL_TRUSTSTORE_PATH": stranger.file}},
		"KAFKA_OPTS for a command":       {env: map[string]string{"KAFKA_OPTS": options(right)}, command: true},
		"FLUME_SSL":                      {system: map[string]string{jaas.FileProperty: login, "who": "flume"}, env: map[string]string{"FLUME_SSL_TRUSTSTORE_PATH": id.file, "FLUME_SSL_KEYSTORE_PATH": id.file}},
		"the component's own before all": {system: wrong, own: []string{"ssl.truststore.location=" + id.file, "ssl.keystore.location=" + id.file, `sasl.jaas.config=M required username=flume password='a"\\b';`}},
	} {
		t.Run(name, func(t *testing.T) {
			for variable, value := range c.env {
				t.Setenv(variable, value)
			}
			own := append(c.own, "bootstrap.servers="+fake.ListenAddrs()[0], "security.protocol=SASL_SSL", "sasl.mechanism=PLAIN", "ssl.endpoint.identification.algorithm=")
			client, err := channelClient(c.system, own...)
			if c.command {
				settings, _ := clientprops.Parse("f", []byte(strings.Join(own, "\n")), clientprops.Producer)
				client, err = clientprops.Read(clientprops.Producer, settings)
			}
			if err != nil || len(client.Remarks) > 0 {
				t.Fatal(client, err)
			}
			cl, err := kgo.NewClient(client.Options...)
			if err != nil {
				t.Fatal(err)
			}
			defer cl.Close()
			if err := cl.Ping(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	if c, err := channelClient(wrong); err != nil || len(c.Remarks) > 0 {
		t.Errorf("a plaintext client minds the system properties: %v, %v", c.Remarks, err)
	}
}

func TestAJAASFileThatCannotBeUsedIsRefusedWithItsPlace(t *testing.T) {
	for text, want := range map[string]string{
		`KafkaServer { M required user_a="hunter2"; };`:      "no entry in a section KafkaClient",
		"KafkaClient {\n M required password=\"hunter2\" };": "jaas.conf:2:32: want ';'",
		`KafkaClient { M required password="hunter2"; };`:    "needs the options username",
	} {
		_, err := channelClient(map[string]string{jaas.FileProperty: writeFile(t, text)}, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN")
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
