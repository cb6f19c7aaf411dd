package node

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/brokermetrics"
	"github.com/sluicehq/sluice/runtime/internal/faults"
	"github.com/sluicehq/sluice/runtime/internal/link"
	"github.com/sluicehq/sluice/runtime/internal/nodestats"
	"github.com/sluicehq/sluice/runtime/internal/requeststats"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// reporter reads the node's other services for the status, the health and the metrics. It has no state,
// and works from Open on: before the node has a broker, and while it stops.
type reporter struct {
	env      *environment
	cluster  *membership
	security *nodeSecurity
	kafka    *kafkaService
	agents   *agentHost
	faults   *faults.Node
	links    *link.Service
	scrub    *scrubService
}

// Details is what the cluster's overview needs of this node besides its Status.
func (r *reporter) Details() nodestats.Details {
	d := nodestats.Details{AllowChaos: r.env.Config.AllowChaos, OwnCluster: r.agents.ownCluster, Agents: r.agents.agentDefinitions()}
	if stats, err := r.env.store.Figures(); err == nil { // Status logs the error
		d.VolumeBytes = stats.Total
	}
	disks := r.env.store.Disks()
	counted := map[uint64]bool{disks[0].Device: true}
	for _, disk := range disks {
		if disk.Offline == "" && !counted[disk.Device] {
			counted[disk.Device] = true
			d.DataVolumeBytes += disk.Size
			d.DataFreeBytes += disk.Free
		}
	}
	return d
}

func (r *reporter) Status() admin.Status {
	s := r.statusWith(r.kafka.kafkaStatus(true))
	s.Stranded = r.agents.stranded(s.Agents)
	return s
}

// BriefStatus is Status without topics, partitions and stranded events, which are most of its cost.
func (r *reporter) BriefStatus() admin.Status { return r.statusWith(r.kafka.kafkaStatus(false)) }

func (r *reporter) statusWith(kafka *admin.KafkaStatus) admin.Status {
	agents, draining := r.agents.running()
	s := admin.Status{
		Node: r.env.Config.Name, Version: r.env.Version, PID: os.Getpid(), Dir: r.env.Config.Dir,
		Started: r.env.started, Draining: draining, Insecure: r.env.Config.InsecurePublic,
	}
	for _, a := range agents {
		st := a.Report.Status()
		s.Agents = append(s.Agents, st)
		s.Ledger.Add(st.Ledger)
	}
	if c := r.env.store.Cipher(); c != nil {
		s.Store.EncryptionKey = c.Wrapped().KeyID
	}
	s.Store.Writable = true
	if err := r.env.store.Writable(); err != nil {
		s.Store.Writable, s.Store.Reason = false, err.Error()
	}
	for _, d := range r.env.store.Doubts() {
		s.Store.PossiblyLost = append(s.Store.PossiblyLost, d.String())
	}
	stats, err := r.env.store.Figures()
	if err != nil {
		r.env.Log.Warn("cannot read the store's size", "err", err)
	}
	s.Store.FreeBytes, s.Store.Badger = stats.Free, admin.Badger(stats.Badger)
	s.Store.Packing = admin.Packing(stats.Packing)
	s.Waiting, s.Fenced = r.cluster.waitsFor(), r.cluster.fencedOff()
	s.Problems = r.Problems()
	s.Failed = firstFailed(s.Problems)
	s.Kafka, s.Audit = kafka, r.security.auditStatus()
	if s.Kafka != nil {
		s.Kafka.MissingACLs = r.kafka.agentAccess.missingACLs(r.agents.Agent)
	}
	s.DeadLetterQueues = r.agents.DeadLetters.Queues()
	s.Warnings = slices.Concat(
		faultWarnings(r.faults), r.kafka.accessWarnings(), r.cluster.heldPartitions(), r.kafka.tierWarnings(), linkWarnings(r.links),
		deadLetterWarnings(s.DeadLetterQueues), stagedWarnings(s.Dir, s.Agents, r.agents.identities),
		reasonsOf("standby", agent.Backoff, r.kafka.standbys.Warnings()), r.kafka.schemas.warnings(), r.agents.notResumed(), r.drainWarnings(), r.diskWarnings(),
		stopWarnings(&r.agents.stops, s.DeadLetterQueues), groupWarnings(kafka),
	)
	r.cluster.reportFence(&s)
	return s
}

func reasonsOf(path string, state agent.State, texts []string) (reasons []admin.Reason) {
	for _, text := range texts {
		reasons = append(reasons, admin.Reason{Part: path, State: state, Reason: text})
	}
	return reasons
}

// accessWarnings reports where the node's settings do not match the stored users and ACLs.
// None makes the node unready: securing a running cluster passes through these states.
func (ks *kafkaService) accessWarnings() (warnings []admin.Reason) {
	s, image := ks.served.Load(), ks.cluster.metadata()
	if s == nil || image == nil {
		return nil
	}
	warn := func(format string, args ...any) {
		warnings = append(warnings, admin.Reason{Part: "node", State: agent.Running, Reason: fmt.Sprintf(format, args...)})
	}
	if me, _ := image.Broker(s.broker.Catalog.Node()); !me.ControllerOnly && !image.Stores(me) && slices.Contains(image.Founders, me.Node) {
		warn("this node has no Kafka listener and gets no new replicas, so new topics have %d by default; start it with --kafka", image.UsualFactor())
	}
	if s.addr != "" && ks.security.Authorizer == nil && image.ACLs().Len() > 0 {
		warn("ACLs are stored, but this node has no authorizer, so every Kafka client may do everything; restart it with its security settings, or with --acls")
	}
	tokens := ks.tokens.current.Load()
	if s.addr != "" && tokens != nil {
		if warning := tokens.Warning(); warning != "" {
			warn("%s", warning)
		}
	}
	if image.Users().Any() {
		if !hasUsers(ks.env.Config) {
			warn("users are stored, but this node asks nobody to log in; restart it with its security settings or a SASL listener, or remove the users with sluice user delete")
		}
		return warnings
	}
	if tokens.Enabled() && len(s.needUsers) < len(s.kafka) { // clients get tokens on another listener
		return warnings
	}
	next := "run sluice user create NAME --initial-users FILE, and restart with --initial-users FILE"
	if image.Users().Seed() != "" {
		next = `--initial-users works only once, so see "A lost password" in docs/secure/authentication.md`
	}
	for _, listener := range s.needUsers {
		warn("nobody can log in on listener %s, since no user is stored; %s", listener, next)
	}
	return warnings
}

// stagedWarnings names the agents that do not run, and have left files staged for S3.
func stagedWarnings(dir string, running []agent.Status, identities *agent.Identities) (reasons []admin.Reason) {
	for _, s := range stagedByStopped(dir, running, identities) {
		reasons = append(reasons, admin.Reason{Part: "node", State: agent.Running,
			Reason: fmt.Sprintf("%d files staged for S3 wait until agent %s runs here again, with its sink %s", s.files, s.agent, s.sink)})
	}
	return reasons
}

type stagedFiles struct {
	agent, sink string
	files       int
}

func stagedByStopped(dir string, running []agent.Status, identities *agent.Identities) (found []stagedFiles) {
	staging := os.DirFS(filepath.Join(dir, "staging"))
	agents, _ := fs.ReadDir(staging, ".") // most nodes have none
	for _, a := range agents {
		if slices.ContainsFunc(running, func(s agent.Status) bool { return s.StateName == a.Name() }) {
			continue
		}
		if files, _ := fs.Glob(os.DirFS(filepath.Join(dir, "staging", a.Name())), "*/*"); len(files) > 0 {
			sink, _, _ := strings.Cut(files[0], "/")
			name, sink := identities.NameOf(a.Name(), kinds.Sink, sink)
			found = append(found, stagedFiles{name, sink, len(files)})
		}
	}
	return found
}

// brokerSnapshot reads the broker for a scrape. It asks no other node, so it works without a quorum.
func brokerSnapshot(s *serving, requests *requeststats.Recorder) *brokermetrics.Snapshot {
	b, image := s.broker, s.broker.Catalog.Controller().Image()
	snapshot := &brokermetrics.Snapshot{
		Node: b.Catalog.Node(), ControllerOnly: b.Catalog.Settings().ControllerOnly, Controller: b.Leaders.ControllerNode(),
		UncleanElections: b.Catalog.UncleanElections(), Requests: requests.Counts(), Total: b.Catalog.TotalStats(), Connections: map[string]int{},
		LogDirs: b.LogDirs.Describe(nil),
	}
	for _, server := range s.kafka {
		snapshot.Connections[server.ListenerName()] += server.Figures().Connections
	}
	for _, member := range image.Brokers {
		reachable := b.Leaders.Reachable(image, member.Node)
		if reachable {
			snapshot.Reachable = append(snapshot.Reachable, member.Node)
		}
		switch {
		case member.State == controller.Gone, member.Host == "": // removed, or serves no clients
		case reachable:
			snapshot.ActiveBrokers++
		default:
			snapshot.FencedBrokers++
		}
	}
	for _, t := range image.Topics() {
		topic := brokermetrics.Topic{Name: t.Name, ID: t.ID, Traffic: b.Catalog.TopicStats(t.Name).Counts()}
		for i := range t.Partitions {
			topic.Partitions = append(topic.Partitions, partitionSnapshot(b.Catalog, b.Leaders, t.Name, &t.Partitions[i]))
		}
		snapshot.Topics = append(snapshot.Topics, topic)
	}
	return snapshot
}

func partitionSnapshot(catalog *broker.Catalog, leaders *broker.Leaders, topic string, p *controller.Partition) brokermetrics.Partition {
	id := partition.ID{Topic: topic, Index: p.Index}
	snapshot := brokermetrics.Partition{Index: p.Index, Replicas: p.Replicas, Reassigning: p.Target != nil}
	snapshot.Leader, _, snapshot.ISR, _ = leaders.ShownLeadership(id)
	if ref, err := catalog.Partition(id); err == nil {
		snapshot.Local, snapshot.MinInSync = true, ref.Config().MinInSync
		snapshot.SizeBytes, snapshot.LogStart, snapshot.LogEnd = ref.DiskBytes(), int64(ref.LogStart()), int64(ref.LogEnd())
	}
	return snapshot
}
