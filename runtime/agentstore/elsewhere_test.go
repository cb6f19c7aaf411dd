//go:build long

package agentstore_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/agentstore"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

// machine is a directory with a /var/tmp, and with the homes that starts name.
type machine string

func newMachine(t *testing.T) machine {
	m := machine(enterHome(t))
	must(t, os.Mkdir("tmp", 0o700))
	return m
}

// request takes the words FILE and FLOW as for flows, and then home=DIR, data=DIR, image=DIR or leave.
// serve=NODE has that node run the file, with its store in the home directory unless there is data=DIR.
func (m machine) request(t *testing.T, words string) agentstore.Request {
	w := strings.Fields(words)
	r := flows(t, filepath.Join(string(m), "home"), w[0], w[1:2])
	r.MachineDir = filepath.Join(string(m), "tmp")
	r.AccountHome = filepath.Join(string(m), "account")
	for _, option := range w[2:] {
		switch name, dir, _ := strings.Cut(option, "="); name {
		case "home":
			r.Home = filepath.Join(string(m), dir)
		case "data", "image":
			r.Data = filepath.Join(string(m), dir)
			r.DataOfImage = name == "image"
		case "leave":
			r.LeaveBacklog = true
		case "serve":
			r.Node = dir
		}
	}
	if r.Node != "" && r.Data == "" {
		r.Data = filepath.Join(r.Home, ".sluice", r.Node)
		r.DataOfNode = true
	}
	must(t, os.MkdirAll(r.Home, 0o700))
	return r
}

// serve starts a node that runs the file of r, and returns what stops it.
func serve(t *testing.T, r agentstore.Request) (stop func(), err error) {
	served := agentstore.NewServed(r, []deploy.Definition{r.Definition})
	if err := served.Check(t.Context(), r.Definition, r.Agent); err != nil {
		return nil, err
	}
	must(t, os.MkdirAll(r.Data, 0o700))
	store, err := persistence.Open(r.Data, persistence.Options{Log: r.Log, Fatal: func(err error) { t.Error(err) }})
	must(t, err)
	top := &topologies.Topology{Name: r.Definition.Name, Agents: []topologies.Agent{*r.Agent}, Origin: topologies.Origin{Files: "f"}}
	served.Register(top)
	served.Record(top)
	return func() { must(t, store.Close()) }, nil
}

// runEither runs and stops an agent or a node, unless its start is refused.
func runEither(t *testing.T, r agentstore.Request) (dir string, err error) {
	if r.Node != "" {
		stop, err := serve(t, r)
		if err == nil {
			stop()
		}
		return r.Data, err
	}
	return run(t, r), nil
}

func refusalOf(t *testing.T, r agentstore.Request) (err error) {
	if r.Node != "" {
		_, err = runEither(t, r)
	} else {
		_, err = agentstore.Find(t.Context(), r)
	}
	return err
}

// A step is "$ COMMAND", "backlog" for events in the last store, "START = STORE", or "START ! TEXT" for a refusal.
func TestABacklogIsDeliveredOrTheStartIsRefused(t *testing.T) {
	const inHome, withData = "home/.flume/sluice/a1", "--leave-backlog"
	const ofNode = "home/.sluice/n1"
	for name, steps := range map[string][]string{
		"--data is left out":           {"f a:: data=A = A", "backlog", "f a:: = A", "f a:: = A", "f a:: data=A = A"},
		"likewise, with dataDirs":      {"f a:ck:d data=A = A", "backlog", "f a:ck:d = A", "f a:ck:d = A"},
		"likewise, /var/tmp private":   {"f a:: data=A = A", "$ rm -r tmp/*", "f a:: = A"},
		"likewise, through a link":     {"f a:: data=A = A", "$ ln -s f g", "g a:: = A"},
		"likewise, from mktemp":        {"tmp.Kb4CuWSO30 a:: data=A = A", "tmp.8aNYCqgdpx a:: = A", "tmp.8aNYCqgdpx b:: = " + inHome},
		"an older store is there":      {"f a:: = " + inHome, "f a:: data=A = A", "backlog", "f a:: ! --data", "f a:: leave = " + inHome, "f a:: = " + inHome},
		"--data is added":              {"f a:: = " + inHome, "backlog", "f a:: data=A ! " + withData, "f a:: data=A leave = A", "f a:: data=A = A", "f a:: = " + inHome},
		"another --data":               {"f a:: data=A = A", "backlog", "f a:: data=B ! " + withData, "$ rm -r A/staging", "f a:: data=B = B"},
		"back to an earlier --data":    {"f a:: data=A = A", "f a:: data=B = B", "backlog", "f a:: data=A ! " + withData},
		"a journal's position":         {"f journal data=A = A", "f journal = A"},
		"the store is moved":           {"f a:: data=A = A", "backlog", "$ mv A B", "f a:: data=B = B", "f a:: = B"},
		"the store is copied":          {"f a:: data=A = A", "backlog", "$ cp -a A B", "f a:: data=B = B"},
		"the store is deleted":         {"f a:: data=A = A", "backlog", "$ rm -r A", "f a:: = " + inHome},
		"an upgraded second instance":  {"f a:: data=B = B", "$ rm -r B/agents tmp/* home/.flume", "f a:: = " + inHome, "backlog", "f a:: data=B = B", "backlog", "f a:: = " + inHome},
		"another HOME":                 {"f a:: = " + inHome, "backlog", "f a:: home=other = " + inHome, "f a:: home=other = " + inHome},
		"another HOME has a store":     {"f a:: home=other = other/.flume/sluice/a1", "$ rm -r tmp/*", "f a:: = " + inHome, "backlog", "f a:: home=other ! " + withData},
		"another HOME at an upgrade":   {"f a:: home=account = account/.flume/sluice/a1", "$ rm -r tmp/*", "f a:: = account/.flume/sluice/a1"},
		"another file":                 {"f a:: data=A = A", "backlog", "g a:: = " + inHome},
		"others can write the pointer": {"f a:: data=A = A", "$ chmod o+w tmp/*", "f a:: home=other = other/.flume/sluice/a1"},
		"the image, with dataDirs":     {"f a:ck:d image=I = d/sluice-a1", "f a:ck:d image=I = d/sluice-a1"},
		"the image has the store":      {"f a:ck:d data=I = I", "f a:ck:d image=I = I", "f a:ck:d image=I = I", "$ rm -r I", "f a:ck:d image=I ! is missing"},
		"the image's store is moved":   {"f a:ck:d data=I = I", "f a:ck:d image=I = I", "$ mkdir d; mv I d/sluice-a1", "f a:ck:d image=I = d/sluice-a1"},

		"agent, then serve":          {"f a:: = " + inHome, "backlog", "f a:: serve=n1 ! sluice agent --data", "f a:: serve=n1 leave = " + ofNode, "f a:: serve=n1 = " + ofNode, "f a:: = " + inHome},
		"likewise, not registered":   {"f a:ck:d = d/sluice-a1", "backlog", "$ rm -r tmp/* home/.flume/sluice/.configs", "f a:ck:d serve=n1 ! " + withData},
		"likewise, on a broker":      {"g b serve=n1 = " + ofNode, "$ rm -r home/.sluice/n1/agents", "f a:: = " + inHome, "backlog", "f a:: serve=n1 ! " + withData},
		"serve, then agent":          {"f a:: serve=n1 = " + ofNode, "backlog", "f a:: ! sluice serve --node n1 --data", "f a:: leave = " + inHome, "f a:: = " + inHome},
		"likewise, without backlog":  {"f a:: serve=n1 = " + ofNode, "f a:: = " + inHome, "f a:: serve=n1 = " + ofNode},
		"serve with another --data":  {"f a:: serve=n1 data=A = A", "backlog", "f a:: serve=n1 data=B ! or move that store", "$ rm -r A/staging", "f a:: serve=n1 data=B = B"},
		"serve with another name":    {"f a:: serve=n1 = " + ofNode, "backlog", "f a:: serve=n2 ! --node n1"},
		"nodes, one after another":   {"f a:: serve=n1 data=A = A", "backlog", "f a:: serve=n2 data=B = B", "backlog", "f a:: serve=n1 data=A = A"},
		"a node's store is copied":   {"f a:: serve=n1 data=A = A", "backlog", "$ cp -a A B", "f a:: serve=n1 data=B = B", "f a:: serve=n1 data=A = A"},
		"a node serves another file": {"f a:: serve=n1 data=A = A", "backlog", "g a:: serve=n1 data=B = B"},
	} {
		t.Run(name, func(t *testing.T) {
			m, last := newMachine(t), ""
			for _, step := range steps {
				if command, ok := strings.CutPrefix(step, "$ "); ok {
					must(t, exec.Command("sh", "-ec", command).Run())
				} else if step == "backlog" {
					stage(t, last)
				} else if words, want, refused := strings.Cut(step, " ! "); refused {
					if err := refusalOf(t, m.request(t, words)); err == nil || !strings.Contains(err.Error(), want) {
						t.Fatalf("%s: got %v", step, err)
					}
				} else {
					words, want, _ := strings.Cut(step, " = ")
					dir, err := runEither(t, m.request(t, words))
					if err != nil || dir != filepath.Join(string(m), want) {
						t.Fatalf("%s: got %s, %v", step, dir, err)
					}
					last = dir
				}
			}
		})
	}
}

// open starts an agent, and returns what stops it.
func open(t *testing.T, r agentstore.Request) (dir string, stop func()) {
	s := start(t, r)
	store, err := persistence.Open(s.Dir, persistence.Options{Log: r.Log, Fatal: func(err error) { t.Error(err) }})
	must(t, err)
	s.Record(r.Agent)
	return s.Dir, func() {
		must(t, store.Close())
		s.Stopped()
	}
}

func TestInstancesThatHaveRunTogetherRestartWithTheirBacklogs(t *testing.T) {
	m := newMachine(t)
	requests := []agentstore.Request{m.request(t, "f a:: data=A"), m.request(t, "f a::"), m.request(t, "f a:: data=B")}
	var dirs []string
	var stops []func()
	for _, r := range requests {
		dir, stop := open(t, r)
		stage(t, dir)
		dirs, stops = append(dirs, dir), append(stops, stop)
	}
	for _, stop := range stops {
		stop()
	}
	for i, r := range requests {
		if got := run(t, r); got != dirs[i] {
			t.Errorf("instance %d got %s; they had %q", i, got, dirs)
		}
	}
}

func TestNodesOfOneNameThatHaveRunTogetherRestartWithTheirBacklogs(t *testing.T) {
	m := newMachine(t)
	requests := []agentstore.Request{m.request(t, "f a:: serve=n1 data=A"), m.request(t, "f a:: serve=n1 data=B")}
	var stops []func()
	for _, r := range requests {
		stop, err := serve(t, r)
		must(t, err)
		stage(t, r.Data)
		stops = append(stops, stop)
	}
	for _, stop := range stops {
		stop()
	}
	for _, r := range requests {
		must(t, refusalOf(t, r))
	}
}

func TestAnotherUsersBacklogStopsAFirstStart(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give a directory away")
	}
	for _, backlog := range []bool{false, true} {
		m := newMachine(t)
		dir, stop := open(t, m.request(t, "f a::"))
		if backlog {
			stage(t, dir)
		}
		stop()
		must(t, os.Rename("tmp/sluice-0", "tmp/sluice-4711"), os.Chown("tmp/sluice-4711", 4711, 4711))
		if got := guess(t, m.request(t, "f a:: home=other")); strings.Contains(got, "user 4711 has run it") != backlog || got == dir {
			t.Errorf("backlog %t: got %s", backlog, got)
		}
		own := run(t, m.request(t, "f a:: home=other leave"))
		if got := guess(t, m.request(t, "f a:: home=other")); got != own {
			t.Errorf("the next start got %s, want %s", got, own)
		}
	}
}

func TestANodeKeepsItsStoreUnderAnotherHome(t *testing.T) {
	m := newMachine(t)
	host := agentstore.Node{Name: "web-1", Origins: []string{"n1:7422"}, Home: string(m), InHome: ".sluice/edge", MachineDir: "tmp"}
	first := run(t, m.request(t, "f a data=A"))
	must(t, host.Remember(first))
	for name, want := range map[string]string{"web-1": first, "web-2": fmt.Sprint(m, "/other/.sluice/edge")} {
		host.Name, host.Home = name, filepath.Join(string(m), "other")
		if got, err := host.Store(); got != want || err != nil {
			t.Errorf("%s got %s, %v; want %s", name, got, err, want)
		}
	}
}
