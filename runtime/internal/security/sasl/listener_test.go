package sasl

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/security/scram"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

func propsOf(listener string, pairs ...string) security.Props {
	p := security.Props{Listener: listener, Configs: map[string]string{}}
	for i := 0; i < len(pairs); i += 2 {
		p.Configs[pairs[i]] = pairs[i+1]
	}
	return p
}

func TestAListenerReadsItsSettingsOrRefusesThem(t *testing.T) {
	const list, entry = "sasl.enabled.mechanisms", "listener.name.in.plain.sasl.jaas.config"
	for _, c := range []struct {
		configs []string
		want    string
	}{
		{[]string{list, "scram-sha-512, PLAIN,PLAIN"}, "100ms 8192 SCRAM-SHA-512:0s:8192 PLAIN:0s:8192"},
		{[]string{
			list, "GSSAPI", "listener.name.in." + list, "PLAIN,SCRAM-SHA-256", "connections.max.reauth.ms", "1000", "listener.name.in.plain.connections.max.reauth.ms", "2000",
			"sasl.server.max.receive.size", "500", "listener.name.in.connection.failed.authentication.delay.ms", "0",
		}, "0s 500 PLAIN:2s:500 SCRAM-SHA-256:1s:500"},
		{[]string{list, "PLAIN", "connections.max.reauth.ms", "9223372036854775807"}, "PLAIN:305419h"},
		{nil, "sasl.enabled.mechanisms"},
		{[]string{list, " "}, "at least one"},
		{[]string{list, "PLAIN,DIGEST-MD5"}, `unknown SASL mechanism "DIGEST-MD5"`},
		{[]string{list, "PLAIN", "connections.max.reauth.ms", "1h"}, `connections.max.reauth.ms: "1h" is not a number`},
		{[]string{list, "PLAIN", "sasl.server.max.receive.size", "0"}, "sasl.server.max.receive.size"},
		{[]string{list, "PLAIN", entry, `PlainLoginModule required user_a="hunter2"`}, entry + ": at character"},
		{[]string{list, "PLAIN", entry, `com.example.LdapLoginModule required user_a="hunter2";`}, "must be Kafka's PlainLoginModule"},
		{[]string{list, "PLAIN", "sasl.jaas.config", `hunter2 required;`}, "the login module is not supported"},
	} {
		l, err := Node{Users: NewUsers(nil)}.Listener(propsOf("IN", c.configs...))
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(l.FailureDelay, l.MaxRequest)
			for _, o := range l.Offers {
				got += fmt.Sprintf(" %s:%v:%d", o.Name(), o.MaxSession, o.MaxRequest)
			}
		}
		if !strings.Contains(got, c.want) || strings.Contains(got, "hunter2") {
			t.Errorf("%q: %s; want %s", c.configs, got, c.want)
		}
	}
}

func TestAMechanismsOwnJAASEntryComesFirst(t *testing.T) {
	configs := []string{"listener.name.own.plain.sasl.jaas.config", `PlainLoginModule required from="its key";`, "sasl.jaas.config", `PlainLoginModule required from="the bare key";`}
	for listener, want := range map[string]string{"OWN": "its key", "IN": "the bare key"} {
		entry, err := loginEntry(propsOf(listener, configs...), Plain)
		if err != nil || entry.Options["from"] != want {
			t.Errorf("listener %s: %v, %v; want the entry from %s", listener, entry, err, want)
		}
	}
}

func TestInitialUsersAreWrittenAsVerifiersAndReadBack(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users")
	add := func(name string) error {
		return scram.AddInitialUser(path, scram.InitialUser{Name: name, Password: "hunter2", Mechanisms: []string{"SCRAM-SHA-256"}})
	}
	for _, name := range []string{"admin", "CN=a b"} {
		if err := add(name); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"admin", "", "#a", " a", "a\nb", "\xff"} {
		if add(name) == nil {
			t.Errorf("added %q", name)
		}
	}
	text, _ := os.ReadFile(path)
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 || strings.Contains(string(text), "hunter2") {
		t.Errorf("the file: %v, %v\n%s", info, err, text)
	}
	users, err := InitialUsers(path)
	if err != nil || len(users) != 2 || users[1].Name != "CN=a b" || !(candidate{kind: scram.Mechanisms[0], verifier: users[1].Set[scram.Mechanisms[0].Name], known: true}).matches("hunter2") {
		t.Fatalf("read back: %v, %v", users, err)
	}
	line := strings.Split(string(text), "\n")[1]
	for bad, want := range map[string]string{
		"admin hunter2":                            "users:1: want NAME",
		line + "\n\n" + line:                       "users:3: a second",
		strings.Replace(line, "$4096:", "$1:", 1):  "iterations",
		strings.Replace(line, "-256$", "-512$", 1): "want NAME",
	} {
		if _, err := scram.ParseInitialUsers("users", bad); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v, want %q", bad, err, want)
		}
	}
}

func FuzzInitialUsers(f *testing.F) {
	key := strings.Repeat("A", 43) + "="
	f.Add("# comment\r\na b SCRAM-SHA-256$4096:c2FsdA==$" + key + ":" + key + "\r\n")
	f.Fuzz(func(t *testing.T, text string) {
		users, _ := scram.ParseInitialUsers("users", text)
		for _, u := range users {
			for name, c := range u.Credentials {
				if !usable(name, c) || u.Name == "" {
					t.Fatalf("read %q with %s %+v", u.Name, name, c)
				}
			}
		}
	})
}

func usable(mechanism string, c scram.Credential) bool {
	kind, ok := scram.Find(mechanism)
	return ok && len(c.Salt) > 0 && len(c.StoredKey) == kind.Size && len(c.ServerKey) == kind.Size && c.Iterations >= scram.MinIterations && c.Iterations <= scram.MaxIterations
}

// A listener that offered a mechanism without a builder would panic at its start.
func TestEveryMechanismThatSettingsAcceptHasABuilder(t *testing.T) {
	if got := slices.Sorted(maps.Keys(builders)); !slices.Equal(got, security.Mechanisms) {
		t.Errorf("there are builders for %v, want %v", got, security.Mechanisms)
	}
}
