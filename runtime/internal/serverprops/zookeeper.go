package serverprops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/client/zookeeper"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/configs"
	"github.com/sluicehq/sluice/topologies/flume"
)

const (
	zooKeeperKey = "zookeeper.connect"
	// addedListener is the controller listener that a broker of the ZooKeeper era gets.
	addedListener = "CONTROLLER"

	setVoters = "give every broker an id, an empty volume and the same KAFKA_CONTROLLER_QUORUM_VOTERS, such as 1@kafka1:9099,2@kafka2:9099,3@kafka3:9099 " +
		"(each broker's id and host name, and a free port)"
)

// kraftProperties are what a broker that was written for ZooKeeper lacks in a quorum of
// voters. Its controller listener has the interface and the security of its inter-broker listener.
func kraftProperties(values map[string]string, voters string) (added []flume.Property) {
	add := func(key, value string) { added = append(added, flume.Property{Key: key, Value: value}) }
	t := quiet(values)
	e, _ := t.listeners()
	name := addedListener
	for e.protocols[name] != "" {
		name += "2"
	}
	own, _ := find(e.listen, e.interBroker)
	roles := "broker"
	for _, voter := range configs.Members(voters) {
		id, at, _ := strings.Cut(voter, "@")
		if a, ok := parseAddress(at); ok && id == cmp.Or(values["node.id"], values["broker.id"]) {
			roles, t.values["listeners"] = "broker,controller", t.values["listeners"]+","+name+"://"+address{own.host, a.port}.String()
		}
	}
	add("process.roles", roles)
	add(votersKey, voters)
	add("controller.listener.names", name)
	for _, key := range []string{"listeners", "advertised.listeners"} {
		if t.values[key] != values[key] {
			add(key, t.values[key])
		}
	}
	protocol := e.protocols[e.interBroker]
	if protocol == "" {
		return added // the listeners have an error, which is reported later
	}
	mapped := configs.Members(cmp.Or(values[protocolMapKey], configs.Broker.Default(protocolMapKey)))
	add(protocolMapKey, strings.Join(append(mapped, name+":"+string(protocol)), ","))
	if protocol.SASL() {
		add("sasl.mechanism.controller.protocol", cmp.Or(values["sasl.mechanism.inter.broker.protocol"], "GSSAPI"))
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if rest, its := strings.CutPrefix(key, "listener.name."+strings.ToLower(e.interBroker)+"."); its && configs.IsSecurity(key) {
			add("listener.name."+strings.ToLower(name)+"."+rest, values[key])
		}
	}
	return added
}

// quiet is a translation of values whose report nobody reads.
func quiet(values map[string]string) *translation {
	return &translation{Result: Result{Report: &Report{}, Settings: map[string]Setting{}}, values: maps.Clone(values)}
}

// withoutZooKeeper says what becomes of a broker that would find its cluster in ZooKeeper.
func (t *translation) withoutZooKeeper(l *Line) {
	const alone = "ZooKeeper is not used, so this node runs alone"
	if !t.Variables {
		t.add(l, NoEffect, codeDiffers, topologies.Warning, alone, "to form a cluster, rewrite the brokers' files with sluice convert, or pass --cluster, --routes and --bootstrap")
		return
	}
	if sign := t.replicates(); sign != nil {
		t.add(l, Unsupported, codeUnsupported, topologies.Error, sign.origin()+" asks for several brokers, and they do not find each other through ZooKeeper", setVoters)
		return
	}
	t.add(l, NoEffect, codeDiffers, topologies.Warning, alone, "for a cluster, set KAFKA_CONTROLLER_QUORUM_VOTERS")
	t.ZooKeeper = t.values[zooKeeperKey]
}

// How long a start waits for ZooKeeper.
const (
	// zooKeeperWait outlasts its start, and the session of a Kafka broker that was killed (18 s).
	zooKeeperWait = 20 * time.Second
	// absentWait is for one whose name is unknown or that would be on this host: it is probably gone.
	absentWait = 2 * time.Second
)

var (
	errOtherBroker = errors.New("another broker uses this ZooKeeper")
	claimBackoff   = backoff.Policy{Min: 200 * time.Millisecond, Max: time.Second}
)

// ClaimZooKeeper makes sure that a node which runs alone is the only broker of the ZooKeeper
// that its variables name: several would be separate clusters. It holds an ephemeral znode until
// release is called. r may be nil.
func (r *Report) ClaimZooKeeper(ctx context.Context, id int32, warn func(format string, args ...any)) (release func(), err error) {
	if r == nil || r.ZooKeeper == "" {
		return func() {}, nil
	}
	place := r.Line(zooKeeperKey).Place()
	ensemble, err := zookeeper.ParseAddress(r.ZooKeeper)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", place, err)
	}
	first, _ := parseAddress(ensemble.Servers[0])
	began := time.Now()
	for attempt := 0; ; attempt++ {
		if release, err = claim(ctx, ensemble); err == nil {
			return release, nil
		}
		wait := zooKeeperWait
		if _, unknown := errors.AsType[*net.DNSError](err); unknown || first.loopback() && !errors.Is(err, errOtherBroker) {
			wait = absentWait
		}
		if time.Since(began) > wait {
			break
		}
		if attempt == 1 {
			warn("waiting: %s: %v", place, err)
		}
		if err := claimBackoff.Wait(ctx, attempt); err != nil {
			return nil, err
		}
	}
	switch {
	case errors.Is(err, errOtherBroker):
		return nil, fmt.Errorf("%s: %w, and brokers do not find each other through it; %s", place, err, setVoters)
	case id >= 2 && id <= 9: // a lone broker is 0, 1 or something like 1001
		return nil, fmt.Errorf("%s: broker %d is probably one of several, and ZooKeeper cannot be asked (%w); if it is alone, remove this variable; otherwise %s", place, id, err, setVoters)
	}
	warn("%s: warning: cannot ask ZooKeeper for other brokers (%v); if there are any, each is a separate cluster: %s", place, err, setVoters)
	return func() {}, nil
}

func claim(ctx context.Context, ensemble zookeeper.Address) (release func(), err error) {
	release, err = ensemble.Claim(ctx, "sluice-broker", func(s zookeeper.Session) error {
		kafkas, err := s.Children("brokers/ids")
		if len(kafkas) > 0 {
			return zookeeper.ErrClaimed
		}
		return err
	})
	if errors.Is(err, zookeeper.ErrClaimed) {
		err = errOtherBroker
	}
	return release, err
}
