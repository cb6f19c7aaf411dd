package serverprops

import (
	"encoding/json"
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
)

const strimziBroker = `node.id=3
process.roles=broker
controller.listener.names=CONTROLPLANE-9090
controller.quorum.voters=0@c-0.brokers.ns.svc:9090
listener.security.protocol.map=CONTROLPLANE-9090:SSL,REPLICATION-9091:SSL
listeners=REPLICATION-9091://0.0.0.0:9091
advertised.listeners=REPLICATION-9091://b-3.brokers.ns.svc:9091
inter.broker.listener.name=REPLICATION-9091
sasl.enabled.mechanisms=
config.providers=strimzisecrets
config.providers.strimzisecrets.class=io.strimzi.kafka.KubernetesSecretConfigProvider
listener.name.replication-9091.ssl.keystore.key=${strimzisecrets:ns/b-3:b-3.key}
listener.name.controlplane-9090.ssl.truststore.certificates=${strimzisecrets:b-3:*.crt}
`

func TestStrimzisFileTakesItsSecretsFromKubernetes(t *testing.T) {
	api := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/api/v1/namespaces/ns/secrets/b-3" || r.Header.Get("Authorization") != "Bearer token" {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"data": map[string][]byte{"b-3.key": []byte("key"), "a.crt": []byte("A"), "b.crt": []byte("B")}})
	}))
	defer api.Close()
	root := t.TempDir()
	put(t, root, words{
		"good": strimziBroker, "forbidden": strimziBroker + "ssl.key.password=${strimzisecrets:ns/other:k}", "typo": strimziBroker + "ssl.key.password=${strimzisecrets:ns/b-3:k}",
		serviceAccountDir + "/token": "token\n", serviceAccountDir + "/namespace": "ns",
		serviceAccountDir + "/ca.crt": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: api.Certificate().Raw})),
	})
	host, port, _ := net.SplitHostPort(api.Listener.Addr().String())
	read := func(name string) (*Result, error) {
		return Read(Input{Path: filepath.Join(root, name), Root: root, Environ: words{"KUBERNETES_SERVICE_HOST": host, "KUBERNETES_SERVICE_PORT": port}})
	}
	r, err := read("good")
	if err != nil {
		t.Fatal(err)
	}
	const own = "listener.name.controlplane-9090.ssl."
	if r.Configs[own+"keystore.key"] != "key" || r.Configs[own+"truststore.certificates"] != "A\nB" || r.Keystore != "CONTROLPLANE-9090" {
		t.Errorf("nodes use listener %q of %v; want the controller's, with the replication listener's key and both CAs", r.Keystore, r.Configs)
	}
	for name, want := range (words{"forbidden": "403 Forbidden", "typo": `no key "k"`}) {
		if _, err := read(name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
	}
}
