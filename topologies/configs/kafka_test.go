package configs_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies/configs"
)

// kafkaConfig is a line of the dump that testdata/DumpConfigs.java makes of Kafka's jars.
type kafkaConfig struct {
	kind, name, typ, standard string
	dynamic                   bool
}

// security matches the configs that are read only at start, so that no secret is stored.
var security = regexp.MustCompile(`^(ssl|sasl|principal|listener\.security)\.`)

func kafkaConfigs(t *testing.T) (all []kafkaConfig) {
	t.Helper()
	dump, err := os.ReadFile("testdata/kafka-4.4.0.tsv")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(dump)) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		all = append(all, kafkaConfig{f[0], f[1], f[2], f[3], f[5] == "dynamic"})
	}
	return all
}

func TestEveryConfigOfKafkaIsHonouredOrHasAReason(t *testing.T) {
	for _, k := range kafkaConfigs(t) {
		c, ok := tables[k.kind].Find(k.name)
		switch {
		case !ok:
			t.Errorf("%s config %s is unknown", k.kind, k.name)
		case c.Passive || c.Refused || c.Only != "":
			if c.Why == "" || c.Passive && !strings.HasPrefix(c.Doc, "No effect here: ") {
				t.Errorf("%s gives no reason: %q", k.name, c.Doc)
			}
		case c.Flag != "":
		case string(c.Type) != k.typ:
			t.Errorf("%s is a %s, in Kafka a %s", k.name, c.Type, k.typ)
		case k.dynamic && c.ReadOnly && !security.MatchString(k.name):
			t.Errorf("%s cannot be changed at run time, in Kafka it can", k.name)
		case c.ReadOnly && !c.AtStart:
			t.Errorf("%s cannot be set at all", k.name)
		}
		if !ok || c.Refused || c.Only != "" || k.standard == "" {
			continue
		}
		if err := c.Check(k.standard); err != nil {
			t.Errorf("Kafka's default is refused: %v", err)
		}
	}
}

// MirrorMaker 2 from sluice to Kafka names every topic config that sluice describes.
func TestTopicsAreDescribedByKafkasNames(t *testing.T) {
	names := []string{"flush", "scale", "scale.settle.ms"} // sluice's own
	for _, k := range kafkaConfigs(t) {
		if k.kind == "topic" {
			names = append(names, k.name)
		}
	}
	for _, c := range configs.Topic {
		if !c.Hidden && !slices.Contains(names, c.Name) && !configs.IsOfSchemas(c.Name) {
			t.Errorf("Kafka has no topic config %s", c.Name)
		}
	}
}

func TestWhatTheReleaseAcceptedIsStillAccepted(t *testing.T) {
	released, err := os.ReadFile("testdata/released.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range strings.Split(strings.TrimSpace(string(released)), "\n")[1:] {
		f := strings.Fields(line)
		kind, name, when := f[0], f[1], f[2]
		if c, ok := tables[kind].Find(name); ok && when == "always" && c.ReadOnly {
			t.Errorf("%s cannot be changed at run time any more", name)
		}
		for _, value := range f[3:] {
			err := tables[kind].Check(name, value)
			if err == nil && kind == "broker" {
				_, err = configs.AtStart(name + "=" + value)
			}
			if err == nil && kind == "group" {
				err = configs.CheckGroupBounds(name, value, nil)
			}
			if err != nil {
				t.Errorf("%s=%s: %v", name, value, err)
			}
		}
	}
}

func TestConfigsThatWouldMisleadAreRefusedWithAReason(t *testing.T) {
	for text, want := range map[string]string{
		"listener.name.outside.ssl.client.auth=yes":                                       "required",
		"listener.name.outside.plian.sasl.jaas.config=hunter2":                            "unknown config",
		"listener.name.outside.plain.sasl.jaas.config=Module hunter2":                     "in quotes",
		"ssl.key.password=a hunter2=b":                                                    "in quotes",
		"ssl.key.password='hunter2":                                                       "closing quote",
		"listener.name.outside.plain.sasl.server.callback.handler.class=com.example.Ldap": "plug-ins cannot be loaded",
		"principal.builder.class=com.example.Builder":                                     "plug-ins cannot be loaded",
		"listener.name.outside.super.users=User:a":                                        "set super.users",
		"listener.security.protocol.map=IN:PLAINTEXT,OUT:TLS":                             "NAME:PROTOCOL",
		"security.inter.broker.protocol=SSL":                                              "--cluster-cert",
		"authorizer.class.name=x":                                                         "plug-ins cannot be loaded",
		"process.roles=broker":                                                            "may be the controller",
		"listener.name.outside.message.max.bytes=1":                                       "set message.max.bytes",
		"listener.name.OUTSIDE.max.connections=1":                                         "lower case",
		"max.connections.per.ip.overrides=10.0.0.1":                                       "HOST:COUNT",
		"log.dirs=/data": "--data",
	} {
		if _, err := configs.AtStart(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, want %q and no secret", text, err, want)
		}
	}
	if _, err := configs.AtStart("process.roles=controller,broker listener.name.outside.max.connections=5 listener.security.protocol.map=IN:PLAINTEXT"); err != nil {
		t.Error(err)
	}
}

func TestAValueInQuotesMayHoldSpaces(t *testing.T) {
	const name, entry = "listener.name.out.plain.sasl.jaas.config", `Module required user_a="b c";`
	got, err := configs.AtStart(name + "='" + entry + "'\n super.users=\"User:CN=a b\" ssl.key.password= max.connections=5")
	if err != nil || got[name] != entry || got["super.users"] != "User:CN=a b" || got["max.connections"] != "5" {
		t.Errorf("got %q, %v", got, err)
	}
	if c, _ := configs.Broker.Find(name); !c.Sensitive {
		t.Errorf("%s would be described with its value", name)
	}
}
