package controller

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
)

// A scenario is a file of commands, each with everything that it does: the
// result of each part of the request, and the changes that go into the log.
// UPDATE=1 writes them anew; look at the difference.
func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) < 5 {
		t.Fatalf("%d scenarios: %v", len(files), err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := newScene().play(t, string(text))
			if os.Getenv("UPDATE") != "" {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			if got != string(text) {
				t.Errorf("%s does not happen as written (UPDATE=1 writes it anew); got\n%s", file, got)
			}
		})
	}
}

// scene is a controller without a log: what it decides is kept in memory.
type scene struct {
	settings Settings
	machine  *machine
	ids      byte
	log      [][]byte
	end      record.Offset
	now      time.Time
	watch    *liveness
	schedule *schedule
	peers    map[int32]peerFact
	down     map[int32]bool
}

func newScene() *scene {
	s := &scene{settings: Settings{NumPartitions: 4, Factor: 1}}
	s.machine = newMachine(s.settings, emptyImage())
	s.now = time.Unix(1_000_000, 0)
	s.watch, s.schedule = newLiveness(s.now), newSchedule()
	s.peers, s.down = map[int32]peerFact{}, map[int32]bool{}
	return s
}

func (s *scene) newID() TopicID {
	s.ids++
	return TopicID{1, 15: s.ids}
}

// play runs the commands of a scenario and writes what they do below each.
func (s *scene) play(t *testing.T, text string) string {
	var out strings.Builder
	skipping := false
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		switch {
		case line == "" || strings.HasPrefix(line, "#"):
			skipping = false
			out.WriteString(line + "\n")
		case strings.HasPrefix(line, "> "):
			skipping = true
			out.WriteString(line + "\n" + s.run(t, line[2:]))
		case !skipping:
			t.Fatalf("%q is neither a command, nor what one does", line)
		}
	}
	return out.String()
}

// run is what one command does. Its words are a verb, names, and key=value.
func (s *scene) run(t *testing.T, command string) string {
	words := strings.Fields(command)
	switch verb, rest := words[0], words[1:]; verb {
	case "settings":
		a := parse(rest)
		s.settings = Settings{NumPartitions: int32(a.number("partitions", 4)), Factor: int16(a.number("factor", 1)), Clamp: a.has("clamp"), MovesMax: a.number("moves", 0)}
		s.machine.settings = s.settings
		return ""
	case "fail":
		s.machine.drop()
		return ""
	case "restart":
		return s.restart(t)
	case "show":
		return s.show(rest)
	case "down", "up":
		node := int32(parse(rest).number("node", 0))
		s.peers[node], s.down[node] = peerFact{verb == "up", s.now}, verb == "down"
		return ""
	case "wait":
		return s.wait(t, rest[0], parse(rest).has("settle"))
	default:
		request := requestOf(t, verb, rest)
		results := s.machine.decide(request, s.input())
		if q, ok := request.(RegisterBroker); ok {
			s.watch.heard(q.Broker.Node, 0, s.now)
		}
		return s.commit(t, results, words[len(words)-1] == "!lost")
	}
}

// input is what decisions take from outside: node 1 decides.
func (s *scene) input() Input {
	return Input{NewID: s.newID, Now: s.now.UnixMilli(),
		Up:      func(node int32) bool { return node == 1 || s.watch.answers(node, s.peers[node], s.now) },
		Expired: func(node int32) bool { return node != 1 && s.watch.expired(node, s.now) },
	}
}

// settleAfter is how long a partition takes to move, where a scenario says that
// they do.
const settleAfter = 30 * time.Second

// wait lets time pass, second by second, and says what is done of itself.
func (s *scene) wait(t *testing.T, text string, settle bool) string {
	span, err := time.ParseDuration(text)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	began, sent := s.now, map[string]time.Time{}
	for s.now.Sub(began) < span {
		s.now = s.now.Add(time.Second)
		for _, b := range s.machine.now().Brokers {
			if !s.down[b.Node] {
				s.watch.heard(b.Node, 0, s.now)
			}
		}
		s.watch.step(s.machine, 1, s.peers, s.now)
		s.schedule.step(s.machine, s.now, s.input(), nil)
		if settle {
			s.settle(sent)
		}
		said := s.commit(t, nil, false)
		for line := range strings.Lines(said) {
			fmt.Fprintf(&out, "  +%s %s", s.now.Sub(began), strings.TrimPrefix(line, "  log "))
		}
	}
	return out.String()
}

// settle has partitions arrive that have been on their way long enough.
func (s *scene) settle(sent map[string]time.Time) {
	for _, t := range s.machine.now().Topics() {
		for _, p := range t.Partitions {
			key := fmt.Sprint(t.Name, p.Index, p.Target)
			switch at, known := sent[key]; {
			case p.Target == nil || p.TargetAt == 0:
			case !known:
				sent[key] = s.now
			case s.now.Sub(at) >= settleAfter:
				s.machine.decide(ReplicasSettled{[]Settled{{t.ID, p.Index, p.Target, p.TargetAt}}}, s.input())
			}
		}
	}
}

// commit puts what was decided into the log, or drops it as a log that refuses
// does, and describes both.
func (s *scene) commit(t *testing.T, results []Result, lost bool) string {
	var out strings.Builder
	for _, r := range results {
		out.WriteString("  " + describe(r) + "\n")
	}
	staged, _ := s.machine.take()
	for _, c := range staged {
		text, err := json.Marshal(c)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&out, "  log %s\n", text)
	}
	if lost {
		s.machine.drop()
		return out.String()
	}
	if len(staged) > 0 {
		s.append(t, staged)
		s.machine.image = s.machine.image.after(staged, s.end)
	}
	s.machine.drop()
	return out.String()
}

func (s *scene) append(t *testing.T, staged []change) {
	batch, err := encode(staged, 1000)
	if err != nil {
		t.Fatal(err)
	}
	record.SetBaseOffset(batch, s.end)
	s.end += record.Offset(len(staged))
	s.log = append(s.log, batch)
	checkTally(t, s.machine.now())
}

// checkTally compares the image's running counts by node with its partitions.
func checkTally(t *testing.T, i *Image) {
	recount := newEdit(emptyImage())
	for _, topic := range i.sorted {
		recount.tally(topic.Partitions, 1)
	}
	for _, b := range i.Brokers {
		if want := recount.image; i.replicas[b.Node] != want.replicas[b.Node] || i.leaders[b.Node] != want.leaders[b.Node] {
			t.Fatalf("replicas %v and leaders %v are counted, want %v and %v", i.replicas, i.leaders, want.replicas, want.leaders)
		}
	}
}

// restart replays the log and says whether it comes to the same.
func (s *scene) restart(t *testing.T) string {
	r := newReplay()
	for _, b := range s.log {
		if err := r.add(b); err != nil {
			t.Fatal(err)
		}
	}
	was, is := dump(s.machine.image), dump(r.now.image)
	s.machine = newMachine(s.settings, r.now.image)
	if was != is {
		return fmt.Sprintf("  differs: was\n%sis\n%s", was, is)
	}
	return fmt.Sprintf("  the same after %d records\n", s.end)
}

// dump is everything in an image.
func dump(i *Image) string {
	var out strings.Builder
	for _, c := range i.changes() {
		text, _ := json.Marshal(c)
		out.Write(append(text, '\n'))
	}
	return out.String()
}

func (s *scene) show(what []string) string {
	i := s.machine.image
	var out strings.Builder
	for _, w := range what {
		switch w {
		case "topics":
			for _, t := range i.Topics() {
				fmt.Fprintf(&out, "  %s\n", describe(Result{Topic: t}))
			}
		case "features":
			fmt.Fprintf(&out, "  features %v\n", i.Features())
		case "quotas":
			for _, q := range i.Quotas() {
				text, _ := json.Marshal(q)
				fmt.Fprintf(&out, "  %s\n", text)
			}
		case "cluster":
			fmt.Fprintf(&out, "  cluster %s, epoch %d\n", i.ClusterID, i.Epoch)
			for _, b := range i.Brokers {
				fmt.Fprintf(&out, "  node %d %s at %s:%d rack=%s store=%s since=%d remove=%v\n", b.Node, b.State, b.Host, b.Port, b.Rack, b.Store, b.Since, b.Remove)
			}
		case "ways":
			for _, t := range i.Topics() {
				for _, p := range t.Partitions {
					fmt.Fprintf(&out, "  %s-%d made at %d on %v, is on %v", t.Name, p.Index, p.Created, p.Founders, shown(p.current()))
					if p.Target != nil {
						fmt.Fprintf(&out, ", to %v since %d", shown(p.wanted()), p.TargetAt)
					}
					out.WriteString("\n")
				}
				if t.Generations != nil {
					fmt.Fprintf(&out, "  %s generations %v\n", t.Name, t.Generations)
				}
			}
		case "agents":
			for _, a := range i.Assignments() {
				fmt.Fprintf(&out, "  %s/%s/%d on %d epoch %d waits %d\n", a.Topology, a.Agent, a.Instance, a.Node, a.Epoch, a.Waits)
			}
		case "deployed":
			for _, d := range i.Deployments() {
				for _, h := range i.History(d.Name) {
					fmt.Fprintf(&out, "  %s version %d text=%s back=%d\n", h.Name, h.Version, h.Text, h.Back)
				}
			}
		}
	}
	return out.String()
}

// shown has a third voter after a plus.
func shown(l layout) string {
	if l.thirdVoter {
		return fmt.Sprintf("%v+%d", l.listed(), l.nodes[2])
	}
	return fmt.Sprint(l.nodes)
}

func describe(r Result) string {
	var refusal *Refusal
	switch {
	case errors.As(r.Err, &refusal):
		return refusal.Error()
	case r.Err != nil:
		return "error " + r.Err.Error()
	case r.Count > 0:
		return fmt.Sprintf("ids from %d, %d of them", r.First, r.Count)
	case r.Topic == nil:
		return "ok"
	}
	var replicas []string
	for _, p := range r.Topic.Partitions {
		replicas = append(replicas, shown(p.current()))
	}
	kind := ""
	if r.Topic.Internal {
		kind = " internal"
	}
	return fmt.Sprintf("%s %s%s %s %v", r.Topic.Name, r.Topic.ID, kind, strings.Join(replicas, ""), r.Topic.Configs)
}

// words are the key=value words of a part of a command, and those without "=".
type words struct {
	values map[string]string
	names  []string
}

func parse(list []string) words {
	w := words{values: map[string]string{}}
	for _, word := range list {
		if k, v, ok := strings.Cut(word, "="); ok {
			w.values[k] = v
		} else {
			w.names = append(w.names, word)
		}
	}
	return w
}

func (w words) has(name string) bool {
	for _, n := range w.names {
		if n == name {
			return true
		}
	}
	return false
}

func (w words) number(key string, otherwise int) int {
	if n, err := strconv.Atoi(w.values[key]); err == nil {
		return n
	}
	return otherwise
}

// parts cuts a list of words at each ",".
func parts(list []string) []words {
	var out []words
	from := 0
	for i, w := range list {
		if w == "," {
			out = append(out, parse(list[from:i]))
			from = i + 1
		}
	}
	return append(out, parse(list[from:]))
}

// lists reads "1,2;2,1" as the replicas of partitions.
func lists(text string) [][]int32 {
	var out [][]int32
	for p := range strings.SplitSeq(text, ";") {
		list := []int32{}
		for n := range strings.SplitSeq(p, ",") {
			if i, err := strconv.Atoi(n); err == nil {
				list = append(list, int32(i))
			}
		}
		out = append(out, list)
	}
	return out
}

// after is the image with changes that end at an offset of the log.
func (i *Image) after(changes []change, end record.Offset) *Image {
	e := newEdit(i)
	for n, c := range changes {
		e.at = end - record.Offset(len(changes)-n)
		e.apply(c)
	}
	e.image.Epoch = end
	return e.image
}
