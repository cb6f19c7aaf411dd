package kubernetes

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/config"
)

func TestAPodGetsItsIdentityFromItsName(t *testing.T) {
	for name, want := range map[string]struct {
		id        int32
		bootstrap []int32
		external  string
	}{
		"my-sluice-0":  {1, []int32{1, 2, 3}, "[fd00::1]:31090"},
		"my-sluice-10": {11, nil, "[fd00::1]:31100"},
	} {
		dir := t.TempDir()
		p := Pod{Name: name, Rack: "a", BootstrapNodes: 3, Internal: name + ":9092", External: "fd00::1:31090", PortPerPod: true}
		if err := p.Write(dir); err != nil {
			t.Fatal(err)
		}
		n, _, err := config.Read(config.Input{File: filepath.Join(dir, "sluice.yaml"),
			Flags: map[string]string{"kafka": "internal=:9092,external=:9094", "cluster": ":6222", "routes": "my-sluice-0:6222"}})
		if err != nil {
			t.Fatal(err)
		}
		if n.Name != name || n.BrokerID() != want.id || n.Kafka.Rack != "a" || !slices.Equal(n.Cluster.Founders(), want.bootstrap) || !strings.HasSuffix(n.Kafka.Advertise, want.external) {
			t.Errorf("%s: got %+v, want %+v", name, n, want)
		}
	}
}

func TestEveryStartWritesTheSameInitialUsers(t *testing.T) {
	p, path := Pod{CADir: t.TempDir(), UsersDir: t.TempDir()}, filepath.Join(t.TempDir(), "initial-users")
	written := func(ca string) string {
		for name, content := range map[string]string{p.CADir + "/ca.crt": ca, p.UsersDir + "/admin": "password\r\n", p.UsersDir + "/..data": ""} {
			if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if err := p.writeInitialUsers(path); err != nil {
			t.Fatal(err)
		}
		text, _ := os.ReadFile(path)
		return string(text)
	}
	if first, again, other := written("one"), written("one"), written("two"); first != again || first == other {
		t.Errorf("want the same twice, then other salts for another CA; got\n%s%s%s", first, again, other)
	}
}
