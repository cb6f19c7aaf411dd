package secure

import (
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// Every planted secret is CNRY and the name of its place.
var canaryText = regexp.MustCompile(`(?i)cnry\w*`)

// canaryHunt runs commands in a directory and an environment full of secrets.
type canaryHunt struct {
	t   *testing.T
	dir string
	env []string
}

func newCanaryHunt(t *testing.T) *canaryHunt {
	dir := harness.WorkDir(t)
	h := &canaryHunt{t, dir, append(os.Environ(), "HOME="+dir, "DB_PASSWORD=CNRYenvironment", "HOOK_TOKEN=CNRYenvironmentInPath",
		"FILTERED_SECRET=CNRYfilter", "PLAIN_NAME=CNRYenvironmentOfAnyName", "AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=CNRYaws", "FLUME_SSL_KEYSTORE_PASSWORD=CNRYflumeSSL")}
	h.write("secret.txt", "CNRYfile\n")
	return h
}

func (h *canaryHunt) write(name, text string) string {
	h.t.Helper()
	harness.WriteFile(h.t, filepath.Join(h.dir, name), text)
	return name
}

// search reports each secret in text once, with its line.
func (h *canaryHunt) search(where, text string) {
	h.t.Helper()
	found := map[string]bool{}
	for line := range strings.Lines(text) {
		for _, secret := range canaryText.FindAllString(line, -1) {
			if !found[secret] {
				found[secret] = true
				h.t.Errorf("%s shows %s: %.300s", canaryText.ReplaceAllString(where, "…"), secret, strings.TrimSpace(line))
			}
		}
	}
}

// run searches and returns what a command prints. Leading arguments with = are variables.
func (h *canaryHunt) run(args ...string) string {
	h.t.Helper()
	env := h.env[:len(h.env):len(h.env)]
	for strings.Contains(args[0], "=") {
		env, args = append(env, args[0]), args[1:]
	}
	c := harness.Command(nil, args...)
	var out strings.Builder
	c.Dir, c.Env, c.Stdout, c.Stderr = h.dir, env, &out, &out
	if args[0] == "convert" {
		c.Stdout = nil // the converted file has to hold the secrets
	}
	if err := c.Start(); err != nil {
		h.t.Fatal(err)
	}
	limit := time.AfterFunc(harness.ReadyMax, func() { _ = c.Process.Kill() })
	_ = c.Wait() // most of these are meant to fail
	if !limit.Stop() {
		h.t.Errorf("%q did not end", args)
	}
	if out.Len() == 0 {
		h.t.Errorf("%q printed nothing", args)
	}
	h.search(strings.Join(args, " "), out.String())
	return out.String()
}

const (
	canaryDefines = "-Djavax.net.ssl.keyStorePassword=CNRYdefine -Djavax.net.ssl.trustStorePassword=CNRYdefineTrust -Dapi.token=CNRYsystemProperty"
	scramModule   = "org.apache.kafka.common.security.scram.ScramLoginModule required"
)

// faultyComponents has a sink's type and then its lines. Each is followed by a line with a
// mistake, so that it is also shown as context.
var faultyComponents = [][]string{
	{"avro", "truststore-password = CNRYplain", "keystore-password: CNRYcolon", "keystore.password CNRYblank", "truststore-password = CNRYtwice # a remark"},
	{"avro", "truststore-password = CNRYfirstHalf\\\n    CNRYsecondHalf", "keystore-password = \"CNRYquoted\"", "keystore-pasword = CNRYmisspelt"},
	{"avro", "keystore-password = CNRYbad\\u12escape", "truststore-password = ${CNRYunresolved}"},
	{"avro", "hostname = h\n# a.sinks.k.keystore-password = CNRYcomment", "keystore-password = ${shared}\nshared = CNRYindirect"},
	{"avro", "port = ${env:DB_PASSWORD}", "batch-size = ${sys:api.token}", "compression-type = ${env:DB_PASSWORD}", "ssl = ${filter['FILTERED_SECRET']}"},
	{"http", "endpoint = htp://user:CNRYurl@127.0.0.1:1/x"},
	{"http", "endpoint = http://user:CNRY%zzBadEscape@127.0.0.1:1/x"},
	{"http", "endpoint = http://user:CNRYblank CNRYafterBlank@127.0.0.1:1/x"},
	{"http", "endpoint = http://CNRYurlToken@127.0.0.1:port/x"},
	{"http", "endpoint = ftp://127.0.0.1:1/x?a=b&token=CNRYquery&sig=CNRYsignature&api_key=CNRYqueryKey"},
	{"http", "endpoint = ftp://127.0.0.1:1/${env:HOOK_TOKEN}", "header.Authorization = Bearer CNRYheader", "header.X-Api-Key = CNRYheaderKey"},
	{"hdfs", "hdfs.path = s3a://id:CNRYs3/slash@Bad_Bucket/%Q", "fs.s3a.secret.key = CNRYs3Property", "fs.azure.account.key.a = CNRYazure"},
	{"elasticsearch", "hostNames = elastic:CNRYnoScheme@127.0.0.1:1,https://elastic:CNRYlist@127.0.0.1:x", "password = CNRYelastic", "apiKey = CNRYapiKey"},
	{"kafka", "kafka.bootstrap.servers = user:CNRYbootstrap@127.0.0.1:1", "kafka.producer.sasl.jaas.config = " + scramModule + ` username="u" password="CNRYjaas";`},
	{"kafka", "kafka.producer.security.protocol = SASL_SSL\na.sinks.k.kafka.producer.sasl.mechanism = PLAIN\na.sinks.k.kafka.bootstrap.servers = 127.0.0.1:1",
		"kafka.producer.sasl.jaas.config = " + scramModule + ` username="u" password="CNRYjaasOpen CNRYjaasRest`},
	{"kafka", "kafka.producer.sasl.jaas.config = " + scramModule + "\n  username=\"u\" password=\"CNRYjaasNoBackslash\"", "kafka.topic = t\n  user_bob=\"CNRYjaasUser\";"},
	{"kafka", "kafka.producer.ssl.keystore.key = -----BEGIN PRIVATE KEY----- \\\n CNRYpemKey \\\n -----END PRIVATE KEY-----", "kafka.producer.ssl.key.password = CNRYkeyPassword"},
	{"kafka", "kafka.producer.ssl.keystore.key = -----BEGIN PRIVATE KEY-----\nCNRYpemLine" + strings.Repeat("Ab1/", 13) + "x\n-----END PRIVATE KEY-----"},
	{"kafka", "kafka.producer.basic.auth.user.info = u:CNRYuserInfo", "kafka.producer.sasl.oauthbearer.client.credentials.client.secret = CNRYoauth"},
	{"null", "encryption.keyProvider.keyStorePassword = CNRYjceks", "command = curl -u name:CNRYcurl --password CNRYargument"},
}

func faultyProperties() string {
	text := "a.channels = c\na.channels.c.type = memory\na.configfilters = filter\na.configfilters.filter.type = env\na.sinks ="
	for i := range faultyComponents {
		text += fmt.Sprint(" k", i)
	}
	for i, lines := range faultyComponents {
		sink := "\na.sinks.k.type = " + strings.Replace(lines[0], "kafka", "org.apache.flume.sink.kafka.KafkaSink", 1) + "\na.sinks.k.channel = c"
		for j, line := range lines[1:] {
			sink += fmt.Sprintf("\na.sinks.k.%s\na.sinks.k.mistake%d = 1", line, j)
		}
		text += strings.ReplaceAll(sink, "a.sinks.k.", fmt.Sprintf("a.sinks.k%d.", i))
	}
	return text + "\n"
}

const faultyYAML = `version: 1
agents:
  a:
    channels: {c: {type: memory}}
    sinks:
      flow: {type: avro, channel: c, mistake: 1, keystore-password: CNRYflow}
      quoted:
        type: avro
        channel: c
        "keystore-password": 'CNRYquotedKey'
        mistake: 1
        port: ${env:PLAIN_NAME}
        batch-size: ${file:secret.txt}
        truststore-password: ${CNRYnoReference}
      block:
        type: kafka
        channel: c
        kafka.producer.sasl.jaas.config: >
          ` + scramModule + ` username="u"
          password=
          "CNRYblock";
        mistake: 1
        kafka.producer.ssl.key.password:
          - CNRYlistItem
        mistake2: 1
      hook: {type: http, channel: c, endpoint: "ftp://127.0.0.1:1/${file:secret.txt}"}
`

const faultyServerProperties = `node.id=1
listeners=SASL_SSL://127.0.0.1:0
sasl.enabled.mechanisms=PLAIN
listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
  user_alice="CNRYserverUser" \
  user_bob=CNRYserverUnquoted CNRYserverRest
num.partitions=many
ssl.keystore.password=CNRYserverKeystore
mistake=1
ssl.key.pasword=CNRYserverMisspelt
confluent.license.secret=CNRYserverUnknown
sasl.oauthbearer.jwks.endpoint.url=ftp://user:CNRYserverURL@127.0.0.1:1/
delegation.token.secret.key=CNRYserverTokenKey
delegation.token.master.key=CNRYserverMasterKey
ssl.keystore.key=CNRYserverKey
log.retention.hours=x
`

func TestNoCommandShowsASecretOfAFaultyConfiguration(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	h := newCanaryHunt(t)
	for _, file := range []string{
		h.write("a.conf", faultyProperties()), h.write("a.yaml", faultyYAML),
		h.write("syntax.yaml", "version: 1\nagents:\n  a:\n    password: \"CNRYunclosed\n  b: ]\n"),
		h.write("alias.yaml", "version: 1\nagents:\n  a:\n    password: *CNRYalias\n"),
	} {
		commands := []string{"validate", "validate -o json", "explain", "graph"}
		if strings.HasPrefix(file, "a.") {
			commands = append(commands, "explain -o json", "agent -d -n a --lenient -f")
		}
		if file == "a.conf" {
			commands = append(commands, "convert", "validate --as-flume", "graph -o json")
		}
		for _, c := range commands {
			if out := h.run(strings.Fields(c + " " + file + " " + canaryDefines)...); strings.Contains(out, "usage:") {
				t.Errorf("%s %s did not run: %s", c, file, out)
			}
		}
	}
}

func TestNoCommandShowsASecretOfFaultySettings(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	h := newCanaryHunt(t)
	h.write("server.properties", faultyServerProperties)
	h.write("client.properties", "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nssl.truststore.location=secret.txt\nssl.truststore.password=CNRYclientTrust\n"+
		"sasl.jaas.config="+scramModule+" username=u password=\"CNRYclientJAAS\n")
	h.write("oauth.properties", "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=ftp://u:CNRYtokenURL@127.0.0.1:1\n"+
		"sasl.jaas.config=x.OAuthBearerLoginModule required clientId=a clientSecret=CNRYclientSecret;\n")
	h.write("no-wait.properties", "default.api.timeout.ms=1\n")
	h.write("jaas.conf", "KafkaClient { "+scramModule+" username=u password=CNRY@jaasFile; };")
	h.write("settings.yaml", "broker-configs: ssl.keystore.password=CNRYsettings CNRYsettingsRest\n")
	const serve = "serve --data d --http= --kafka 127.0.0.1:0 "
	for _, line := range []string{
		"validate server.properties", "validate server.properties -o json", "explain server.properties", "serve --data d --http= --server-properties server.properties",
		serve + "--settings settings.yaml",
		serve + "--broker-configs ssl.key.password=CNRYflag",
		"SLUICE_BROKER_CONFIGS=ssl.key.password='CNRYvariable " + serve,
		serve + "--cluster 127.0.0.1:0 --routes nats://user:CNRYroute@127.0.0.1",
		serve + "--cluster 127.0.0.1:0 --routes nats://CNRYrouteToken@127.0.0.1",
		serve + "--nats-url nats://user:CNRYnats@127.0.0.1:x --routes 127.0.0.1:1",
		"SLUICE_BROKER_CONFIGS=sasl.oauthbearer.jwks.endpoint.url=https://user:CNRYjwks@127.0.0.1:x/?key=CNRYjwksQuery serve --data d --http= --kafka SASL_PLAINTEXT://127.0.0.1:0 --sasl-mechanisms OAUTHBEARER",
		"topic list --bootstrap-server 127.0.0.1:1 --command-config oauth.properties",
		"kafka-configs --bootstrap-server 127.0.0.1:1 --command-config no-wait.properties --alter --user u --add-config SCRAM-SHA-256=[password=CNRYscram,CNRYscramRest",
		"kafka-configs --bootstrap-server 127.0.0.1:1 --command-config no-wait.properties --alter --user u --add-config SCRAM-SHA-1=[iterations=x,password=CNRYscramKind]",
		serve + "--initial-users secret.txt",
		serve + "--cluster 127.0.0.1:0 --cluster-key secret.txt",
		serve + "--http-tls --tls-cert secret.txt --tls-key secret.txt",
		serve + "--encryption-key-file secret.txt",
		"health --server http://user:CNRYserverFlag@127.0.0.1:1", "health --server ftp://user:CNRYserverScheme@127.0.0.1:1",
		"SLUICE_SERVER=http://user:CNRYhelp@127.0.0.1:1 health --help",
		"health --server 127.0.0.1:1 --command-config client.properties",
		"topic list --bootstrap-server 127.0.0.1:1 --command-config client.properties",
		"KAFKA_OPTS=-Djava.security.auth.login.config=jaas.conf topic produce t --bootstrap-server 127.0.0.1:1 -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN",
		"topic produce t --bootstrap-server 127.0.0.1:1 -X ssl.key.password:CNRYnoEquals",
		"topic list -Djavax.net.ssl.keyStorePassword=CNRYunknownFlag",
		"agent -n a -u https://user:CNRYconfURI@127.0.0.1:1/a.conf",
	} {
		if out := h.run(strings.Fields(line)...); strings.Contains(out, "unknown flag") {
			t.Errorf("%s did not run: %s", line, out)
		}
	}
}

// runningProperties is an agent whose sinks all fail, at a closed port or at a server that
// quotes the request.
// Each sink has its own channel: on a shared one, the first to take the events keeps the others from failing.
const runningProperties = `a.sources = seq exec
a.channels = curl cpath cecho ces ckafka cs3
a.sinks = url path echo es kafka s3
a.channels.curl.type = memory
a.channels.cpath.type = memory
a.channels.cecho.type = memory
a.channels.ces.type = memory
a.channels.ckafka.type = memory
a.channels.cs3.type = memory
a.sources.seq.type = seq
a.sources.seq.totalEvents = 50
a.sources.seq.channels = curl cpath cecho ces ckafka cs3
a.sources.exec.type = exec
a.sources.exec.command = true -pCNRYcommand
a.sources.exec.channels = curl
a.sinks.url.type = http
a.sinks.url.endpoint = http://user:CNRYurl@CLOSED/CNRYpath?token=CNRYquery
a.sinks.path.type = http
a.sinks.path.endpoint = http://CLOSED/${env:HOOK_TOKEN}/${sys:api.token}
a.sinks.echo.type = http
a.sinks.echo.endpoint = http://CNRYurlToken@ECHO/hooks/CNRYechoedPath?access_token=CNRYechoed
a.sinks.es.type = elasticsearch
a.sinks.es.hostNames = http://ECHO
a.sinks.es.apiKey = CNRYapiKey
a.sinks.kafka.type = org.apache.flume.sink.kafka.KafkaSink
a.sinks.kafka.kafka.bootstrap.servers = CLOSED
a.sinks.kafka.kafka.producer.security.protocol = SASL_PLAINTEXT
a.sinks.kafka.kafka.producer.sasl.mechanism = SCRAM-SHA-256
a.sinks.kafka.kafka.producer.sasl.jaas.config = ` + scramModule + ` username="u" password="CNRYjaas";
a.sinks.s3.type = hdfs
a.sinks.s3.hdfs.path = s3a://id:CNRYs3@bucket/x
a.sinks.url.channel = curl
a.sinks.path.channel = cpath
a.sinks.echo.channel = cecho
a.sinks.es.channel = ces
a.sinks.kafka.channel = ckafka
a.sinks.s3.channel = cs3
`

func TestARunningNodeShowsNoSecret(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	h := newCanaryHunt(t)
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "refused "+r.URL.String()+" with Authorization: "+r.Header.Get("Authorization"), http.StatusInternalServerError)
	}))
	defer echo.Close()
	// Its port stays taken by the test, and every connection ends at once.
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = closed.Close() }()
	go func() {
		for c, err := closed.Accept(); err == nil; c, err = closed.Accept() {
			_ = c.Close()
		}
	}()
	text := strings.NewReplacer("CLOSED", closed.Addr().String(), "ECHO", echo.Listener.Addr().String()).Replace(runningProperties)
	h.write("a.conf", text)
	h.env = append(h.env, "AWS_ENDPOINT_URL="+echo.URL, "AWS_REGION=us-east-1", "AWS_EC2_METADATA_DISABLED=true", "SLUICE_SERVER="+filepath.Join(h.dir, "d"),
		`SLUICE_BROKER_CONFIGS=sasl.enabled.mechanisms=PLAIN listener.name.sasl_plaintext.plain.sasl.jaas.config='org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="CNRYbroker";'`)
	c := harness.Command(nil, strings.Fields("serve --data d --http 127.0.0.1:0 --kafka SASL_PLAINTEXT://127.0.0.1:0 --http-admins alice --ready-json --allow-exec --log-level debug "+
		"-Dflume.monitoring.type=http -Dflume.monitoring.port=0 "+canaryDefines)...)
	c.Dir, c.Env = h.dir, h.env
	n := harness.Start(t, filepath.Join(h.dir, "log"), c)
	n.MustBeReady()
	change := func(verb, file string) string {
		return h.run(strings.Fields(verb + " " + file + " --as t " + canaryDefines)...)
	}

	change("plan", "a.conf")
	h.run(strings.Fields("validate a.conf --connect --connect-timeout 300ms " + canaryDefines)...)
	if out := change("deploy --no-wait", "a.conf"); strings.Contains(out, "error") {
		t.Fatalf("the topology does not run: %s", out)
	}
	harness.Until(t, "the HTTP sinks have failed", func() bool {
		reasons := n.Get("/readyz?verbose")
		return strings.Contains(reasons, `sink/url","state":"BACKOFF`) && strings.Contains(reasons, `sink/path","state":"BACKOFF`)
	})
	h.write("b.conf", strings.ReplaceAll(text, "CNRY", "CNRYnew"))
	change("plan", "b.conf")
	change("plan -o json", "b.conf")
	change("deploy", h.write("faulty.conf", faultyProperties()))
	for _, line := range []string{"health", "topology describe", "topology describe -o json", "topology history t", "actor tree", "actor inspect agent/a/sink/url", "cluster info"} {
		h.run(strings.Fields(line)...)
	}
	for user, password := range map[string]string{"alice": "CNRYbroker", "mallory": "CNRYwrong"} {
		login := h.write("client.properties", fmt.Sprintf("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=x.PlainLoginModule required username=%s password=%s;\n", user, password))
		h.run("topology", "list", "--server", n.HTTP, "--command-config", login)
		h.run("kafka-configs", "--describe", "--all", "--broker", "1", "--bootstrap-server", n.Kafka, "--command-config", login)
	}
	h.run("health", "--server", "http://alice:CNRYbasic@"+n.HTTP)

	status := n.Get("/api/v1/status")
	monitor := regexp.MustCompile(`"flume":"([^"]+)"`).FindStringSubmatch(status)
	if monitor == nil {
		t.Fatalf("the status names no monitoring port: %s", status)
	}
	h.search("Flume's monitoring", (&harness.Node{HTTP: monitor[1]}).Get("/metrics"))
	for _, path := range []string{
		"/api/v1/status", "/api/v1/topologies", "/api/v1/topology/history?name=t", "/api/v1/actors", "/api/v1/cluster", "/readyz?verbose", "/metrics",
		"/debug/pprof/cmdline", "/debug/pprof/goroutine?debug=2", "/debug/pprof/heap?debug=1", "/debug/vars",
	} {
		h.search(path, strings.ReplaceAll(n.Get(path), `","`, "\n"))
	}
	n.Confess() // a crash dump
	for _, name := range []string{"log", "d/audit/audit.log"} {
		text, err := os.ReadFile(filepath.Join(h.dir, name))
		if err != nil || len(text) == 0 {
			t.Errorf("%s is empty: %v", name, err)
		}
		h.search(name, string(text))
		if strings.Contains(string(text), base64.StdEncoding.EncodeToString([]byte("CNRYurlToken:"))[:16]) {
			t.Errorf("%s shows a Basic header", name)
		}
	}
}
