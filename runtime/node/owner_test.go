package node_test

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/node"
)

// fileStates maps each path below dir to its size and modification time.
func fileStates(t *testing.T, dir string) map[string]string {
	t.Helper()
	states := map[string]string{}
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			states[path] = fmt.Sprint(info.Size(), info.ModTime())
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return states
}

func TestDataDirectoryRefusesAnotherOwner(t *testing.T) {
	tier.Long(t)
	memberDir, standaloneDir := t.TempDir(), t.TempDir()
	one := member(t, "n1", t.TempDir())
	defer stop(t, one)
	route := "nats://" + one.Cluster.ClusterAddr()
	stop(t, member(t, "n2", memberDir, route))
	stop(t, withKafka(t, standaloneDir))

	serve := config.Kafka{Always: true}
	join := config.Cluster{Listen: "127.0.0.1:0", Routes: []string{route}}
	found := config.Cluster{Listen: "127.0.0.1:0", Bootstrap: []string{"n1", "n2", "n3"}}
	mistakes := []struct {
		name   string
		config config.Node
		advice string
	}{
		{"member as another member", config.Node{Name: "n3", Dir: memberDir, Cluster: join}, "--node n2"},
		{"member under another name with its id", config.Node{Name: "other2", Dir: memberDir, Cluster: join}, "--node n2"},
		{"member with another id", config.Node{Name: "n2", Dir: memberDir, Cluster: join, Kafka: config.Kafka{Node: 7}}, "broker id 2"},
		{"member standalone", config.Node{Name: "n2", Dir: memberDir, Kafka: serve}, "cluster with n1"},
		{"member as an agent", config.Node{Name: "a1", Dir: memberDir}, "--node n2"},
		{"standalone as another node", config.Node{Name: "n2", Dir: standaloneDir, Kafka: serve}, "start it with"},
		{"standalone as a bootstrap voter", config.Node{Name: "n1", Dir: standaloneDir, Cluster: found}, "--bootstrap n1 "},
		{"standalone joining a cluster", config.Node{Name: "n1", Dir: standaloneDir, Cluster: join}, "empty directory"},
	}
	for _, ownerFile := range []string{"present", "damaged", "missing"} { // missing: as 2bd0d21 left it
		for _, dir := range []string{memberDir, standaloneDir} {
			var err error
			switch path := filepath.Join(dir, "node"); ownerFile {
			case "damaged":
				err = os.WriteFile(path, []byte(`sluice node {"name":"n3","id":3} 00000000`+"\n"), 0o600)
			case "missing":
				err = os.Remove(path)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		for _, m := range mistakes {
			t.Run(ownerFile+"/"+m.name, func(t *testing.T) {
				before := fileStates(t, m.config.Dir)
				m.config.Flush = "always"
				n, err := node.Open(node.Options{Config: m.config})
				if err == nil {
					stop(t, n)
					t.Fatal("the node started")
				}
				if !errors.Is(err, admin.ErrBadConfig) || !strings.Contains(err.Error(), m.advice) {
					t.Errorf("error %q, want a configuration error with %q", err, m.advice)
				}
				if ownerFile == "present" && !maps.Equal(before, fileStates(t, m.config.Dir)) {
					t.Error("the refused start changed the directory")
				}
			})
		}
	}

	stop(t, member(t, "n2", memberDir, route))
	if text, err := os.ReadFile(filepath.Join(memberDir, "node")); err != nil || !strings.Contains(string(text), `"name":"n2"`) {
		t.Errorf("after the owner's start the owner file is %q, %v", text, err)
	}
}

func TestStandaloneDirectoryCanBeRenamedAndGrown(t *testing.T) {
	tier.Slow(t)
	dir := t.TempDir()
	stop(t, withKafka(t, dir, func(c *config.Node) { c.Name = "edge" }))
	_, err := node.Open(node.Options{Config: config.Node{Name: "n1", Dir: dir, Flush: "always", Kafka: config.Kafka{Always: true}}})
	path := filepath.Join(dir, "node")
	if err == nil || !strings.Contains(err.Error(), "delete the file "+path) {
		t.Fatalf("error %v, want advice on renaming", err)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	n := withKafka(t, dir)
	if s, err := n.ClusterAdmin.Cluster(); err != nil || len(s.Nodes) != 1 || s.Nodes[0].Name != "n1" || s.Nodes[0].Number != 1 {
		t.Errorf("nodes %+v, %v; want n1 with number 1", s.Nodes, err)
	}
	stop(t, n)

	one := member(t, "n1", dir)
	defer stop(t, one)
	stop(t, member(t, "n2", t.TempDir(), "nats://"+one.Cluster.ClusterAddr()))
}

func TestDirectoryOfAnotherClusterEndsTheStart(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	dir := t.TempDir()
	other := member(t, "n1", t.TempDir())
	stop(t, member(t, "n3", dir, "nats://"+other.Cluster.ClusterAddr()))
	stop(t, other)

	one := member(t, "n1", t.TempDir())
	defer stop(t, one)
	route := "nats://" + one.Cluster.ClusterAddr()
	defer stop(t, member(t, "n2", t.TempDir(), route))
	n, err := node.Open(node.Options{Config: config.Node{Name: "n3", Dir: dir, Flush: "always", Cluster: config.Cluster{Listen: "127.0.0.1:0", Routes: []string{route}}}})
	if err != nil {
		t.Fatal(err)
	}
	defer stop(t, n)
	if err := n.Serve(soon(t)); !errors.Is(err, admin.ErrBadConfig) || !strings.Contains(err.Error(), one.Cluster.ClusterID()) {
		t.Errorf("error %v, want a configuration error that names cluster %s", err, one.Cluster.ClusterID())
	}
	if s, err := one.ClusterAdmin.Cluster(); err != nil || len(s.Nodes) != 2 {
		t.Errorf("the cluster has nodes %+v, %v; want n1 and n2", s.Nodes, err)
	}
}
