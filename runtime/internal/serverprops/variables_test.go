package serverprops

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/java/jaas"
)

type words = map[string]string

// put writes files below root, by their paths in a container.
func put(t *testing.T, root string, files words) {
	t.Helper()
	for path, text := range files {
		path = filepath.Join(root, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// container reads variables, which are lines of NAME=VALUE, beside files. It returns the settings,
// the configs, and what the node would print.
func container(t *testing.T, variables string, files words) (r *Result, got words, said string) {
	t.Helper()
	in := Input{Variables: true, Unprefixed: true, Root: t.TempDir(), Environ: words{}}
	put(t, in.Root, files)
	for line := range strings.Lines(variables) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		in.Environ[name] = value
	}
	if !in.ReadsVariables() {
		return nil, nil, "no variables"
	}
	r, _ = Read(in)
	got = words{"consent": fmt.Sprint(r.Consent.Clients), "users": fmt.Sprint(r.Users), "cluster id": r.ClusterID, "login": r.Login.Key(), "jaas": r.System[jaas.FileProperty]}
	for name, s := range r.Settings {
		got[name] = s.Value
	}
	maps.Copy(got, r.Configs)
	for name, value := range got {
		got[name] = strings.ReplaceAll(value, in.Root, "")
	}
	return r, got, strings.ReplaceAll(strings.Join(r.Warnings(), "\n"), in.Root, "")
}

const (
	plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule required"
	kraft       = "KAFKA_NODE_ID=1\nKAFKA_PROCESS_ROLES=broker,controller\nKAFKA_CONTROLLER_LISTENER_NAMES=C\nKAFKA_LISTENERS=B://:9092,C://:9093\n"
	open        = "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=B:PLAINTEXT,C:PLAINTEXT\n"
	zk          = "KAFKA_ZOOKEEPER_CONNECT=zk:2181\nKAFKA_BROKER_ID=2\nKAFKA_ADVERTISED_LISTENERS=PLAINTEXT://k2:9092\n"
	saslCFG     = "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:9092\n"
	mounts      = "/proc/self/mountinfo"
	image       = "KAFKA_NODE_ID=1\nSLUICE_DATA=/var/lib/sluice\n"
)

func mounted(paths ...string) string {
	table := "1 0 0:1 / / rw - overlay overlay rw\n"
	for _, path := range paths {
		table += "2 1 8:1 /volumes/v " + path + " rw - ext4 /dev/sda rw\n"
	}
	return table
}

func TestVariablesAreReadAsKafkasImagesReadThem(t *testing.T) {
	for name, c := range map[string]struct {
		variables   string
		files, want words
		says        string
	}{
		"names and escapes": {
			variables: "KAFKA_LISTENERS=A_B://:1,C-D://:2\nKAFKA_LISTENER_SECURITY_PROTOCOL_MAP=A_B:SSL,C-D:SSL\nKAFKA_LISTENER_NAME_A__B_SSL_CLIENT_AUTH=required\n" +
				"KAFKA_LISTENER_NAME_C___D_SSL_KEYSTORE_KEY=a\\nb\nKAFKA_CFG_LOG_RETENTION_HOURS=5\nCLUSTER_ID=abc\nKAFKA_NUM_IO_THREADS=8",
			want: words{"listener.name.a_b.ssl.client.auth": "required", "listener.name.c-d.ssl.keystore.key": "a\nb", "log.retention.hours": "5", "cluster id": "abc"},
			says: "no effect here: KAFKA_NUM_IO_THREADS",
		},
		"single underscores in a listener's name": {
			variables: "KAFKA_LISTENERS=SASL_SSL://:1\nKAFKA_LISTENER_NAME_SASL_SSL_SCRAM_SHA_256_SASL_JAAS_CONFIG=x",
			want:      words{"listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config": "x"},
		},
		"listeners from the advertised ones": {
			variables: "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://k:1,SSL://[::1]:2\nKAFKA_PORT=tcp://10.0.0.1:9092\nKAFKA_SERVICE_PORT=9092\nKAFKA_HEAP_OPTS=-Xmx1g",
			want:      words{"kafka": "PLAINTEXT://0.0.0.0:1,SSL://0.0.0.0:2", "kafka-advertise": "PLAINTEXT://k:1,SSL://[::1]:2", "consent": "true"},
		},
		"no listeners":                      {variables: "KAFKA_NUM_PARTITIONS=3", want: words{"kafka-advertise": "PLAINTEXT://localhost:9092", "num-partitions": "3", "consent": "true"}},
		"no listeners, but logins":          {variables: "KAFKA_SASL_ENABLED_MECHANISMS=PLAIN", want: words{"consent": "true"}, says: "no effect here: KAFKA_SASL_ENABLED_MECHANISMS"},
		"only a client's":                   {variables: "KAFKA_BOOTSTRAP_SERVERS=k:1\nKAFKA_OPTS=-Da=b\nKAFKA_PORT=tcp://k:1\nKAFKA_ADVERTISED_LISTENERS=", says: "no variables"},
		"an unknown one":                    {variables: "KAFKA_NODE_ID=1\nKAFKA_X9=1", says: `KAFKA_X9: warning[SL0403]: unknown config "x9"`},
		"a client's, and Java's":            {variables: "KAFKA_NODE_ID=1\nKAFKA_SASL_USERNAME=a\nKAFKA_JMX_PORT=1", says: "no effect here: KAFKA_JMX_PORT"},
		"JMX's access file":                 {variables: "KAFKA_NODE_ID=1\nKAFKA_OPTS=-Dcom.sun.management.jmxremote.access.file=a", says: "access.file has no effect on the broker: there is no JMX"},
		"JMX's password":                    {variables: "KAFKA_NODE_ID=1\nKAFKA_JMX_OPTS=-Dcom.sun.management.jmxremote.password=hunter2", says: "password has no effect on the broker"},
		"Bitnami's old defaults":            {variables: "KAFKA_BROKER_ID=1\nKAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@a:9093,2@b:9093", want: words{"kafka": "PLAINTEXT://:9092", "bootstrap": "n1,n2"}},
		"a login that no listener asks for": {variables: saslCFG + "KAFKA_CONTROLLER_PASSWORD=hunter2", says: "KAFKA_CONTROLLER_PASSWORD: warning"},
		"files of secrets": {
			variables: "KAFKA_ADVERTISED_LISTENERS=SSL://k:1\nKAFKA_SSL_KEYSTORE_FILENAME=k.jks\nKAFKA_SSL_KEYSTORE_LOCATION=/loses\nKAFKA_SSL_KEY_CREDENTIALS=pw\n" +
				"KAFKA_SSL_TRUSTSTORE_FILENAME=t.jks\nKAFKA_SSL_TRUSTSTORE_LOCATION=/wins",
			files: words{"/etc/kafka/secrets/pw": "hunter2\r\n"},
			want:  words{"ssl.keystore.location": "/etc/kafka/secrets/k.jks", "ssl.key.password": "hunter2", "ssl.truststore.location": "/wins"},
			says:  "KAFKA_SSL_TRUSTSTORE_FILENAME: warning",
		},
		"Apache's mounted file": {
			variables: "KAFKA_NUM_PARTITIONS=3", files: words{apacheFile: "num.partitions=2\nlisteners=PLAINTEXT://:7"},
			want: words{"num-partitions": "3", "kafka": "PLAINTEXT://:7", "consent": "true"},
		},
		"Bitnami's mounted file": {
			variables: "KAFKA_CFG_NUM_PARTITIONS=3", files: words{"/bitnami/kafka/config/server.properties": "num.partitions=2"},
			want: words{"num-partitions": "2"}, says: "this file replaces KAFKA_CFG_NUM_PARTITIONS",
		},
		"Bitnami's aliases": {
			variables: "KAFKA_CFG_NUM_PARTITIONS=3\nKAFKA_NUM_PARTITIONS=4\nKAFKA_CFG_SUPER_USERS=User:a\nKAFKA_SUPER_USERS=User:b\nKAFKA_KRAFT_CLUSTER_ID=abc",
			want:      words{"num-partitions": "4", "super.users": "User:a", "cluster id": "abc"},
		},
		"Bitnami's users": {
			variables: saslCFG + "KAFKA_CLIENT_USERS=a,b\nKAFKA_CLIENT_PASSWORDS_FILE=/run/pw", files: words{"/run/pw": "hunter2,hunter3\n"},
			want: words{"users": "map[a:hunter2 b:hunter3]", "listener.name.sasl_plaintext.plain.sasl.jaas.config": plainModule + ` "user_a"="hunter2" "user_b"="hunter3";`},
		},
		"Bitnami's default user":       {variables: saslCFG, want: words{"users": "map[user:bitnami]"}, says: "user user has the default password"},
		"no default beside JAAS":       {variables: saslCFG + "KAFKA_CFG_SASL_JAAS_CONFIG=x", want: words{"users": "map[]"}},
		"no default in other dialects": {variables: "KAFKA_LISTENERS=SASL_PLAINTEXT://:9092\nKAFKA_ENABLE_KRAFT=yes", want: words{"users": "map[]"}},
		"Bitnami's JAAS file": {
			variables: saslCFG + "KAFKA_INTER_BROKER_PASSWORD=hunter2", files: words{"/opt/bitnami/kafka/config/kafka_jaas.conf": ""},
			want: words{"users": "map[]", "jaas": "/opt/bitnami/kafka/config/kafka_jaas.conf"}, says: "KAFKA_INTER_BROKER_PASSWORD: warning",
		},
		"Bitnami's users without SASL": {variables: "KAFKA_CLIENT_USERS=a", says: "KAFKA_CLIENT_USERS: warning[SL0405]: it has no effect: no listener uses SASL"},
		"Bitnami's controllers": {
			variables: kraft + "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=B:PLAINTEXT,C:SASL_PLAINTEXT\nKAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN\n" +
				"KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@a:9093,2@b:9093\nKAFKA_CONTROLLER_USER=c\nKAFKA_CONTROLLER_PASSWORD=hunter2",
			want: words{"login": "listener.name.c.plain.sasl.jaas.config", "listener.name.c.plain.sasl.jaas.config": plainModule + ` "password"="hunter2" "user_c"="hunter2" "username"="c";`},
		},
		"Bitnami's keystores": {
			variables: "KAFKA_CFG_LISTENERS=SSL://:1\nKAFKA_CERTIFICATE_PASSWORD=hunter2\nKAFKA_TLS_SSL_CLIENT_AUTH=none", files: words{"/opt/bitnami/kafka/config/certs/kafka.keystore.jks": ""},
			want: words{
				"ssl.keystore.location": "/opt/bitnami/kafka/config/certs/kafka.keystore.jks", "ssl.truststore.location": "/bitnami/kafka/config/certs/kafka.truststore.jks",
				"ssl.keystore.password": "hunter2", "ssl.client.auth": "required", "listener.name.ssl.ssl.client.auth": "none",
			},
		},
		"the only voter lets brokers in": {variables: kraft + open + "KAFKA_CONTROLLER_QUORUM_VOTERS=1@k:9093", want: words{"cluster": ":9093", "bootstrap": "n1"}},
		"but not on loopback":            {variables: kraft + open + "KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9093", want: words{"cluster": ""}},
		"a broker with plaintext controllers": {
			variables: "KAFKA_NODE_ID=4\nKAFKA_PROCESS_ROLES=broker\nKAFKA_CONTROLLER_LISTENER_NAMES=C\nKAFKA_ADVERTISED_LISTENERS=SSL://k4:9092\n" +
				"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=SSL:SSL,C:PLAINTEXT\nKAFKA_CONTROLLER_QUORUM_VOTERS=1@c:9093",
			want: words{"cluster-advertise": "k4:9093"}, says: "records travel between nodes as PLAINTEXT",
		},
		"ZooKeeper's brokers, given voters": {
			variables: zk + "KAFKA_DEFAULT_REPLICATION_FACTOR=2\nKAFKA_CONTROLLER_QUORUM_VOTERS=1@k1:9099,2@k2:9099",
			want:      words{"kafka": "PLAINTEXT://0.0.0.0:9092", "cluster": "0.0.0.0:9099", "bootstrap": "n1,n2", "routes": "nats://k1:9099"},
		},
		"Debezium with ZooKeeper": {
			variables: "ZOOKEEPER_CONNECT=zk:2181\nBROKER_ID=3",
			want:      words{"node": "n3", "kafka": "PLAINTEXT://:9092", "kafka-advertise": "PLAINTEXT://" + containerIP() + ":9092", "consent": "true"},
		},
		"Debezium's addresses": {
			variables: "HOST_NAME=k\nPORT=1\nADVERTISED_HOST_NAME=out\nADVERTISED_PORT=2",
			want:      words{"kafka": "PLAINTEXT://k:1", "kafka-advertise": "PLAINTEXT://out:2"},
		},
		"Debezium's published port": {variables: "ZOOKEEPER_CONNECT=zk\nKAFKA_ADVERTISED_LISTENERS=PLAINTEXT://out:2", want: words{"kafka": "PLAINTEXT://:9092"}},
		"Debezium's link":           {variables: "ZK_NAME=/k/zk\nZK_PORT_2181_TCP=tcp://zk:2181", want: words{"kafka": "PLAINTEXT://:9092"}},
		"a pod's variables":         {variables: "ZK_PORT_2181_TCP=tcp://zk:2181\nNODE_ID=worker-1\nHOST_NAME=a\nPORT=80", says: "no variables"},
		"Debezium's leftovers":      {variables: zk + "BROKER_ID=7\nHOST_NAME=a", want: words{"node": "n2", "kafka": "PLAINTEXT://0.0.0.0:9092"}},
		"Debezium's voter": {
			variables: "CLUSTER_ID=abc\nNODE_ID=2\nKAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093,2@b:9093",
			want:      words{"kafka": "PLAINTEXT://:9092", "cluster": ":9093", "bootstrap": "n1,n2"},
		},
		"Debezium's controller": {variables: "NODE_ROLE=controller\nCONTROLLER_PORT=7\nKAFKA_CONTROLLER_QUORUM_VOTERS=1@a:7", want: words{"kafka": "", "cluster": ":7"}},
		"Debezium's broker":     {variables: "NODE_ROLE=broker\nNODE_ID=2\nKAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093", want: words{"routes": "nats://a:9093", "bootstrap": ""}},
		"Debezium's volumes": {
			variables: "BROKER_ID=4", files: words{mounts: mounted("/kafka/data"), debeziumFile: "broker.id=0\nnum.partitions=2"},
			want: words{"data": "/kafka/data/4", "node": "n4", "num-partitions": "2"},
		},
		"confluent-local's protocol map": {
			variables: "KAFKA_LISTENERS=PLAINTEXT://:1,PLAINTEXT_HOST://:2,CONTROLLER://:3\nKAFKA_CONTROLLER_QUORUM_VOTERS=1@a:3",
			want:      words{"kafka": "PLAINTEXT://:1,PLAINTEXT_HOST://:2"},
		},
		"wurstmeister's": {
			variables: "KAFKA_BROKER_ID=-1\nKAFKA_LISTENERS=PLAINTEXT://:9092\nKAFKA_ADVERTISED_HOST_NAME=out\nKAFKA_CREATE_TOPICS=a:1:1", files: words{mounts: mounted("/kafka")},
			want: words{"kafka-advertise": "PLAINTEXT://out:9092", "data": "/kafka/data/1"},
		},
		"Bitnami's published port": {variables: "KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://out:2", want: words{"kafka": "PLAINTEXT://:9092"}},
		"Bitnami's old port":       {variables: "ALLOW_PLAINTEXT_LISTENER=yes\nKAFKA_PORT_NUMBER=7", want: words{"kafka": "PLAINTEXT://:7"}},
		"values that only Kafka takes": {
			variables: "KAFKA_LISTENERS=A://:1\nKAFKA_LISTENER_SECURITY_PROTOCOL_MAP=A:PLAINTEXT,A:SASL_SSL\nKAFKA_SASL_ENABLED_MECHANISMS=PLAIN,X,PLAIN\n" +
				"KAFKA_SUPER_USERS=a;User:b\nKAFKA_LOG_RETENTION_MS=-2\nKAFKA_OFFSETS_TOPIC_NUM_PARTITIONS=2000\nKAFKA_SOCKET_REQUEST_MAX_BYTES=2000000000",
			want: words{protocolMapKey: "A:SASL_SSL", "sasl.enabled.mechanisms": "PLAIN", "super.users": "User:b", "log.retention.ms": "-1", "offsets-topic-num-partitions": "1000"},
			says: "socket.request.max.bytes is capped at 104857600",
		},
		"no volume":          {variables: image + "KAFKA_LOG_DIRS=/tmp/logs", files: words{mounts: mounted()}, want: words{"data": "/var/lib/sluice"}, says: "/tmp/logs is on no volume"},
		"Confluent's volume": {variables: image, files: words{mounts: mounted("/var/lib/sluice", "/var/lib/kafka")}, want: words{"data": "/var/lib/kafka/data"}},
		"Bitnami's volume":   {variables: image, files: words{mounts: mounted("/bitnami")}, want: words{"data": "/bitnami/kafka/data"}},
		"an older store": {
			variables: image, files: words{mounts: mounted("/bitnami"), "/var/lib/sluice/badger/MANIFEST": "", "/bitnami/kafka/data/meta.properties": ""},
			want: words{"data": "/var/lib/sluice"}, says: "/bitnami/kafka/data holds Apache Kafka's data",
		},
		"Java's truststore": {
			variables: "KAFKA_LISTENERS=SSL://:1\nKAFKA_OPTS=-Djavax.net.ssl.trustStore=/t -Djavax.net.ssl.trustStorePassword=hunter2 -Djavax.net.ssl.keyStorePassword=hunter2",
			want:      words{"ssl.truststore.location": "/t", "ssl.truststore.password": "hunter2"}, says: "KAFKA_OPTS: warning[SL0405]: -Djavax.net.ssl.keyStorePassword has no effect",
		},
		"Java's other security options": {variables: "KAFKA_NODE_ID=1\nKAFKA_OPTS=-Xmx1g -Djdk.tls.ephemeralDHKeySize=2048", says: "-Djdk.tls.ephemeralDHKeySize has no effect"},
		"a JAAS file without SASL":      {variables: "KAFKA_NODE_ID=1\nEXTRA_ARGS=\"-Djava.security.auth.login.config=/j\"", want: words{"jaas": "/j"}, says: "no listener uses SASL"},
	} {
		r, got, said := container(t, c.variables, c.files)
		if r != nil && r.Err() != nil || !strings.Contains(said, c.says) || strings.Contains(said, "hunter2") {
			t.Errorf("%s: the node says\n%s\nwant no error, no secret and %q", name, said, c.says)
		}
		for key, want := range c.want {
			if got[key] != want {
				t.Errorf("%s: %s is %q, want %q", name, key, got[key], want)
			}
		}
	}
}

func TestAnErrorNamesItsVariable(t *testing.T) {
	for variables, want := range (words{
		"KAFKA_LOG_RETENTION_HOURS=x":                                                                       "KAFKA_LOG_RETENTION_HOURS: error",
		"KAFKA_ADVERTISED_LISTENERS=EXT://k:1":                                                              "KAFKA_ADVERTISED_LISTENERS: error[SL0401]: listener EXT has no security protocol",
		"KAFKA_LISTENERS=SSL://:1\nKAFKA_SSL_CLIENT_AUTHH=required":                                         "KAFKA_SSL_CLIENT_AUTHH: error",
		"KAFKA_CFG_AUTHORIZER_CLASS_NAME=a.B":                                                               "remove the variable only if",
		"KAFKA_ADVERTISED_LISTENERS=SSL://k:1\nKAFKA_SSL_KEY_CREDENTIALS=x":                                 "KAFKA_SSL_KEY_CREDENTIALS: error",
		saslCFG + "KAFKA_CLIENT_USERS=a,b\nKAFKA_CLIENT_PASSWORDS=hunter2":                                  "one password for each",
		saslCFG + "KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND=x":                                                "set KAFKA_CFG_CONTROLLER_QUORUM_VOTERS to its result",
		"KAFKA_CFG_LISTENERS=SSL://:1\nKAFKA_TLS_CLIENT_AUTH=none\nKAFKA_TLS_EXTERNAL_CLIENT_AUTH=required": "there is no listener EXTERNAL",
		"KAFKA_CFG_LISTENERS=SSL://:1\nKAFKA_TLS_TYPE=PEM\nKAFKA_CFG_NODE_ID=1000":                          "kafka.keystore.key",
	}) {
		if r, _, said := container(t, variables, nil); r.Err() == nil || !strings.Contains(r.Err().Error(), want) || strings.Contains(said, "hunter2") {
			t.Errorf("%q: %v; want %q and no secret", variables, r.Err(), want)
		}
	}
}

func TestAVolumeWithKafkasDataIsNotPassedOver(t *testing.T) {
	r, _, _ := container(t, image+"KAFKA_LOG_DIRS=/tmp/logs", words{mounts: mounted("/var/lib/kafka/data"), "/var/lib/kafka/data/meta.properties": ""})
	if err := CheckDirectories(r.Directories...); err == nil || !strings.Contains(err.Error(), "/var/lib/kafka/data holds Apache Kafka's data") {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestVariablesGiveNoConsentForTheListenersOfAFile(t *testing.T) {
	root := t.TempDir()
	put(t, root, words{"s.properties": "listeners=PLAINTEXT://:9092"})
	r, err := Read(Input{Path: filepath.Join(root, "s.properties"), Variables: true, Root: root, Environ: words{"KAFKA_NODE_ID": "2"}})
	if err != nil || r.Consent.Clients || r.Settings["node"].From != "KAFKA_NODE_ID" {
		t.Errorf("consent %v, node %v, %v; want none, and the variable's id", r.Consent, r.Settings["node"], err)
	}
}
