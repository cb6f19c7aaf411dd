package deploy_test

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/servicetest"
	"github.com/sluicehq/sluice/topologies"
)

// registry has a node run one agent of each topology, and remembers what it did.
type registry struct {
	deploy.Registry // nothing here asks for the rest
	shares          []deploy.Share
	changed         func()
	run             func(name string) error
	lost            bool // the lease, since the last Yield
	did             []string
}

func (r *registry) keep(name string, version int) {
	text, err := json.Marshal(definition(name, "agent "+name))
	if err != nil {
		panic(err)
	}
	r.shares = slices.DeleteFunc(r.shares, func(s deploy.Share) bool { return s.Name == name })
	r.shares = append(r.shares, deploy.Share{Name: name, Version: version, Text: string(text), Agents: []string{name}})
	slices.SortFunc(r.shares, func(a, b deploy.Share) int { return int(a.Name[0]) - int(b.Name[0]) })
}

func (r *registry) Shares() []deploy.Share { return slices.Clone(r.shares) }

func (r *registry) Watch(fn func()) (stop func()) {
	r.changed = fn
	return func() {}
}

func (r *registry) Run(_ context.Context, t *topologies.Topology, _ []string) error {
	r.did = append(r.did, "run "+t.Name)
	return r.run(t.Name)
}

func (r *registry) Yield(context.Context) []string {
	if !r.lost {
		return nil
	}
	r.lost = false
	r.did = append(r.did, "yield")
	return []string{"a", "b"}
}

func (r *registry) Plan(_, t *topologies.Topology) (topologies.Plan, error) { return planOf(t), nil }

func (r *registry) MakeTopics(context.Context, *topologies.Topology, *topologies.Topology) error {
	return nil
}

func (r *registry) Commit(_ context.Context, t *topologies.Topology, _ string) (int, error) {
	r.keep(t.Name, 1)
	r.changed()
	return 1, nil
}

func (r *registry) Forget(_ context.Context, name string) error {
	r.shares = slices.DeleteFunc(r.shares, func(s deploy.Share) bool { return s.Name == name })
	r.changed()
	return nil
}

// end lets nothing follow the registry any more.
func (r *registry) end() {
	r.run = func(string) error { return deploy.ErrDraining }
	r.keep("z", 1)
	r.changed()
	synctest.Wait()
}

type clustered struct {
	*node
	registry *registry
}

func (c clustered) Registry() deploy.Registry { return c.registry }

func TestANodeThatIsCutOffStopsWhatMovesBeforeAnythingElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &registry{run: func(string) error { return nil }}
		r.keep("a", 1)
		r.keep("b", 1)
		if err := deploy.NewDeployments(clustered{healthy(), r}, load, "", quiet).Restore(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		r.did = nil
		r.run = func(string) error { // it is cut off during the first change
			r.lost = len(r.did) == 1
			return nil
		}
		r.keep("a", 2)
		r.keep("b", 2)
		r.changed()
		synctest.Wait()
		// With the next lease, which it has at once here, all runs again.
		if want := []string{"run a", "yield", "run a", "run b"}; !slices.Equal(r.did, want) {
			t.Errorf("got %q, want %q", r.did, want)
		}
		r.end()
	})
}

func TestAKeptTopologyThatDoesNotRunIsDownAndCanBeUndeployed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &registry{run: func(string) error { return errors.New("commands are not allowed") }}
		r.keep("a", 1)
		defer r.end()
		d := deploy.NewDeployments(clustered{healthy(), r}, load, "", quiet)
		if err := d.Restore(t.Context()); err == nil {
			t.Fatal("the topology runs")
		}
		if all := d.List(); len(all) != 1 || all[0].Name != "a" || !all[0].Down || !strings.Contains(all[0].ReloadError, "commands are not allowed") {
			t.Errorf("got %+v; want a to be down, with the reason", all)
		}
		r.run = func(string) error { return nil }
		if err := d.Undeploy(t.Context(), "a"); err != nil {
			t.Error(err)
		}
		if all := d.List(); len(all) != 0 {
			t.Errorf("got %+v, want nothing deployed", all)
		}
	})
}

func TestAKeptTopologyDoesNotReplaceAnAgentOfAFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &registry{run: func(string) error { return nil }}
		r.keep("a", 1)
		defer r.end()
		d := deploy.NewDeployments(clustered{healthy(), r}, load, "", quiet)
		if _, _, err := d.Deploy(t.Context(), definition("file", "agent a"), deploy.FromFiles); err != nil {
			t.Fatal(err)
		}
		if err := d.Restore(t.Context()); err == nil || !strings.Contains(err.Error(), `"file"`) {
			t.Errorf("got %v, want it refused with the topology that has the agent", err)
		}
		if len(r.did) > 0 {
			t.Errorf("the node was told to %q, want nothing changed", r.did)
		}
		if err := d.Undeploy(t.Context(), "file"); err != nil {
			t.Fatal(err)
		}
		r.changed()
		synctest.Wait()
		if want := []string{"run a"}; !slices.Equal(r.did, want) {
			t.Errorf("without the file: got %q, want %q", r.did, want)
		}
	})
}

func TestATopologyOfAFileRunsOnWhenItCannotBeGivenToTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &registry{run: func(string) error { return errors.New("port 44444 is in use") }}
		d := deploy.NewDeployments(clustered{healthy(), r}, load, "", quiet)
		if _, _, err := d.Deploy(t.Context(), definition("a", "agent a"), deploy.FromFiles); err != nil {
			t.Fatal(err)
		}
		if err := d.Restore(t.Context()); err != nil {
			t.Fatal(err)
		}
		defer r.end()
		if _, _, err := d.Deploy(t.Context(), definition("a", "agent a"), deploy.FromAPI); err == nil {
			t.Fatal("it was given to the cluster")
		}
		synctest.Wait()
		if want := []string{"run a"}; !slices.Equal(r.did, want) {
			t.Errorf("the node was told to %q, want %q alone, which failed", r.did, want)
		}
		if all := d.List(); len(all) != 1 || all[0].Version != 0 || !strings.Contains(all[0].ReloadError, "port 44444") {
			t.Errorf("got %+v, want the topology of the file, with the refusal told", all)
		}
	})
}

// supervised is a registry whose node has an actor tree.
type supervised struct {
	*registry
	tree *supervise.Tree
}

func (s supervised) Supervise(reconciler *supervise.Service) error {
	return reconciler.Start(s.tree, nil)
}

type supervisedNode struct {
	*node
	registry supervised
}

func (n supervisedNode) Registry() deploy.Registry { return n.registry }

func followSupervised(t *testing.T) supervised {
	t.Helper()
	r := supervised{&registry{run: func(string) error { return nil }}, servicetest.Tree()}
	r.tree.EnableFaults()
	r.keep("a", 1)
	d := deploy.NewDeployments(supervisedNode{healthy(), r}, load, "", quiet)
	if err := d.Restore(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Close)
	synctest.Wait()
	r.did = nil
	return r
}

func TestAReconcilerThatPanicsIsRestartedAndRepeatsItsPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := followSupervised(t)
		r.run = func(string) error {
			if len(r.did) == 1 {
				panic("planted")
			}
			return nil
		}
		r.keep("a", 2)
		r.changed()
		time.Sleep(time.Second)
		synctest.Wait()
		actor, err := r.tree.Get("deploy-reconciler")
		if want := []string{"run a", "run a"}; err != nil || actor.Restarts != 1 || actor.Reason != "planted" || !slices.Equal(r.did, want) {
			t.Errorf("got %q and %+v, %v; want %q and one restart", r.did, actor, err, want)
		}
	})
}

func TestANodeThatIsCutOffStopsWhatMovesWhileItsReconcilerIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := followSupervised(t)
		revive, err := r.tree.KeepDown("deploy-reconciler", time.Time{})
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		r.lost = true
		r.changed()
		if synctest.Wait(); !slices.Equal(r.did, []string{"yield"}) {
			t.Errorf("got %q, want the agents stopped", r.did)
		}
		revive()
		if synctest.Wait(); !slices.Equal(r.did, []string{"yield", "run a"}) {
			t.Errorf("got %q, want them started again", r.did)
		}
	})
}
