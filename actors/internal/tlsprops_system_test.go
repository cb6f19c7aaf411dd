package internal_test

import (
	"maps"
	"testing"

	"github.com/sluicehq/sluice/actors/internal/tlsprops"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func TestSystemPropertiesComeBehindAComponentsOwnAndBeforeTheEnvironment(t *testing.T) {
	const keystores = "../source/testdata/keystores/"
	t.Setenv("FLUME_SSL_KEYSTORE_PATH", keystores+"missing")
	t.Setenv("FLUME_SSL_KEYSTORE_PASSWORD", "another")
	system := map[string]string{"javax.net.ssl.keyStore": keystores + "java.p12", "javax.net.ssl.keyStorePassword": "changeit", "javax.net.ssl.trustStore": "a client's"}
	for _, c := range []struct {
		name, kind string
		own        map[string]string
		system     map[string]string
		works      bool
	}{
		{"the environment", "avro", nil, nil, false},
		{"the system's", "avro", nil, system, true},
		{"its own", "avro", map[string]string{"keystore": keystores + "missing"}, system, false},
		{"its own, under an old name", "http", map[string]string{"keystorePassword": "mine"}, system, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			texts := map[string]string{"ssl": "true"}
			maps.Copy(texts, c.own)
			settings := topologies.SettingsOf(kinds.Source, c.kind, texts)
			topology := &topologies.Topology{Agents: []topologies.Agent{{Sources: []topologies.Component{{Kind: settings.Kind(), Settings: settings}}}}}
			clientprops.AddSystem(topology, c.system)
			if _, err := tlsprops.Server(topology.Agents[0].Sources[0].Settings); (err == nil) != c.works {
				t.Errorf("got %v, want it to work: %t", err, c.works)
			}
		})
	}
}
