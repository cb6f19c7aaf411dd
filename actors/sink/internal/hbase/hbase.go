// Package hbase is the hbase, hbase2 and asynchbase sinks. In Flume they differ in their
// Java client; here they are one sink.
package hbase

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unicode"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/probe"
	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/hadoopsasl"
	"github.com/sluicehq/sluice/internal/client/hbase"
	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/client/zookeeper"
	"github.com/sluicehq/sluice/topologies"
)

// The codes of dead letters.
const (
	codeSerializer = "hbase serializer"
	codeRejected   = "hbase rejected"
)

// sink writes a row for each event of a batch, and then counts the events.
type sink struct {
	settings
	env       api.Env
	client    *hbase.Client
	ids       identifier
	rows      rows // of the batch being delivered
	connected bool // a delivery has succeeded

	// The probe reports on HBase until it has succeeded or deliveries have begun.
	probe    probe.Probe
	probing  context.Context
	endProbe context.CancelFunc
}

// New makes an HBase sink. It connects with its first delivery.
func New(s topologies.Settings, env api.Env) (api.Sink, error) {
	settings, err := readSettings(s, env)
	if err != nil {
		return nil, err
	}
	k := &sink{settings: settings, env: env, ids: identifier{env: env}}
	if env.Internal.Rehearsal {
		return rehearsal{k}, nil
	}
	k.client = hbase.New(settings.config)
	k.probing, k.endProbe = context.WithCancel(context.Background())
	k.probe.Pending = "connecting to HBase through ZooKeeper " + settings.config.ZooKeeper.String()
	k.probe.Check = func() error {
		err := k.Verify(k.probing)
		if err == nil {
			k.endProbe()
		}
		return err
	}
	return k, nil
}

// Problem implements api.ProblemReporter.
func (k *sink) Problem() *api.Problem {
	if k.probing.Err() != nil {
		return nil
	}
	return k.probe.Problem()
}

// Verify implements api.Verifier. It has a client of its own, so it may run beside Deliver.
func (k *sink) Verify(ctx context.Context) error {
	client := hbase.New(k.config)
	defer client.Close()
	return client.Verify(ctx)
}

// Deliver returns when HBase has acknowledged every row and increment of batch.
func (k *sink) Deliver(ctx context.Context, batch *api.Batch) error {
	k.endProbe()
	events, err := k.ids.identify(ctx, batch)
	if err != nil {
		return err
	}
	if err = k.put(ctx, events); err == nil {
		err = k.count(ctx, events)
	}
	if err != nil {
		k.env.Counters.ConnectionFailed.Add(1)
		return err
	}
	if !k.connected {
		k.connected = true
		k.env.Counters.ConnectionCreated.Add(1)
	}
	k.ids.delivered()
	return nil
}

// put writes the rows of events, and marks those that become dead letters.
func (k *sink) put(ctx context.Context, events []event) error {
	k.serialize(events)
	return k.client.Write(ctx, k.rows.puts, func(i int, reason error) { k.deadLetter(k.rows.events[i], codeRejected, reason) })
}

// serialize makes k.rows of events.
func (k *sink) serialize(events []event) {
	k.rows.reset()
	for i := range events {
		if err := k.serializer.serialize(&events[i], &k.rows); err != nil {
			k.deadLetter(&events[i], codeSerializer, err)
		}
	}
}

func (k *sink) deadLetter(e *event, code string, reason error) {
	e.dead = true
	k.env.DeadLetter(e.slab, e.index, code, reason.Error())
}

// count adds the events that were stored to the serializer's counter. It follows the
// puts, so a batch that fails in those has counted nothing.
func (k *sink) count(ctx context.Context, events []event) error {
	row, column := k.serializer.counter()
	if len(column) == 0 {
		return nil
	}
	increment := func(nonce hbase.Nonce, amount int) hbase.Mutation {
		value := binary.BigEndian.AppendUint64(nil, uint64(amount))
		return hbase.Mutation{Row: row, Cells: []hbase.Cell{{Qualifier: column, Value: value}}, Nonce: nonce | 1}
	}
	one := increment(0, 1)
	k.rows.reset()
	increments, sum := k.rows.puts, hbase.Nonce(0)
	for i := range events {
		if !events[i].dead {
			one.Nonce = events[i].nonce()
			increments, sum = append(increments, one), sum+one.Nonce
		}
	}
	if k.coalesce && len(increments) > 1 {
		// Only a retry with exactly these events has this nonce.
		increments = append(increments[:0], increment(sum, len(increments)))
	}
	var rejected error
	err := k.client.Write(ctx, increments, func(_ int, reason error) { rejected = reason })
	return errors.Join(err, rejected)
}

// Abandon implements api.Abandoner: nothing is buffered, so it is Close.
func (k *sink) Abandon() { _ = k.Close() }

func (k *sink) Close() error {
	k.endProbe()
	k.client.Close()
	if k.config.Kerberos != nil {
		k.config.Kerberos.Close()
	}
	if k.connected {
		k.connected = false
		k.env.Counters.ConnectionClosed.Add(1)
	}
	return nil
}

// rehearsal is the sink under private.Env.Rehearsal: it makes and checks rows, and sends none.
type rehearsal struct{ k *sink }

func (r rehearsal) Deliver(ctx context.Context, batch *api.Batch) error {
	events, err := r.k.ids.identify(ctx, batch)
	if err != nil {
		return err
	}
	r.k.serialize(events)
	for i := range r.k.rows.puts {
		if err := r.k.config.Check(&r.k.rows.puts[i]); err != nil {
			r.k.deadLetter(r.k.rows.events[i], codeRejected, err)
		}
	}
	r.k.ids.delivered()
	return nil
}

func (rehearsal) Close() error { return nil }

// HBase's own defaults.
const (
	defaultTimeout      = time.Minute
	defaultMaxCellBytes = 10 << 20
)

type settings struct {
	config     hbase.Config
	serializer serializer
	coalesce   bool
}

// readSettings takes what the sink's properties leave open from hbase-site.xml.
func readSettings(s topologies.Settings, env api.Env) (settings, error) {
	k := settings{serializer: newSerializer(s, env.Compat), coalesce: s.Bool("coalesceIncrements")}
	c := &k.config
	c.Family, c.SkipWAL, c.User = s.String("columnFamily"), !s.Bool("enableWal"), hadoopconf.User()
	var err error
	if c.Table, err = hbase.ParseTable(s.String("table")); err != nil {
		s.Fail("table", err.Error())
	}
	if !isFamily(c.Family) {
		s.Fail("columnFamily", `it must be one family of 1 to 127 bytes, without : / \ or a leading period`)
	}
	site, err := hadoopconf.LoadFrom(siteDirs(), "core-site.xml", "hbase-site.xml")
	if err != nil {
		return k, err
	}
	for _, read := range []func(topologies.Settings, hadoopconf.Conf, *hbase.Config) error{readQuorum, readZnodeParent, readLimits, readSecurity} {
		if err := read(s, site, c); err != nil {
			return k, err
		}
	}
	return k, s.Err()
}

func isFamily(name string) bool {
	return name != "" && len(name) <= 127 && name[0] != '.' && !strings.ContainsAny(name, `:/\`) && !strings.ContainsFunc(name, unicode.IsControl)
}

// siteDirs are the directories on flume-ng's classpath: Flume's, Hadoop's, then HBase's.
func siteDirs() []string {
	dirs := hadoopconf.Dirs()
	if dir := os.Getenv("HBASE_CONF_DIR"); dir != "" {
		dirs = append(dirs, dir)
	}
	if home := os.Getenv("HBASE_HOME"); home != "" {
		dirs = append(dirs, filepath.Join(home, "conf"))
	}
	return dirs
}

// written returns the first of names that the sink sets to something, or "".
func written(s topologies.Settings, names ...string) string {
	for _, name := range names {
		if s.Has(name) && s.String(name) != "" {
			return name
		}
	}
	return ""
}

func readQuorum(s topologies.Settings, site hadoopconf.Conf, c *hbase.Config) error {
	const key = "hbase.zookeeper.quorum"
	port, err := site.Int("hbase.zookeeper.property.clientPort", zookeeper.DefaultPort)
	if err != nil {
		return err
	}
	if name := written(s, "async."+key, "zookeeperQuorum"); name != "" {
		if c.ZooKeeper, err = zookeeper.ParseEnsemble(s.String(name), int(port)); err != nil {
			s.Fail(name, err.Error())
		}
	} else if c.ZooKeeper, err = zookeeper.ParseEnsemble(cmp.Or(site.Get(key), "localhost"), int(port)); err != nil {
		return site.Errorf(key, "%w", err)
	}
	return nil
}

func readZnodeParent(s topologies.Settings, site hadoopconf.Conf, c *hbase.Config) error {
	const key, why = "zookeeper.znode.parent", "it must be an absolute path such as /hbase"
	if name := written(s, "async.hbase.zookeeper.znode.parent", "znodeParent"); name != "" {
		if c.ZnodeParent = s.String(name); c.ZnodeParent[0] != '/' {
			s.Fail(name, why)
		}
		return nil
	}
	if s.Kind().Name == "asynchbase" && written(s, "zookeeperQuorum") != "" {
		site = hadoopconf.Conf{} // Flume's asynchbase then reads no file
	}
	if c.ZnodeParent = cmp.Or(site.Get(key), "/hbase"); c.ZnodeParent[0] != '/' {
		return site.Errorf(key, why)
	}
	return nil
}

func readLimits(s topologies.Settings, site hadoopconf.Conf, c *hbase.Config) (err error) {
	if s.Has("timeout") {
		c.Timeout = s.Duration("timeout")
	} else if c.Timeout, err = site.Duration("hbase.rpc.timeout", 0, time.Millisecond); err != nil {
		return err
	}
	if c.Timeout <= 0 {
		c.Timeout = defaultTimeout
	}
	maxCell, err := site.Int("hbase.client.keyvalue.maxsize", defaultMaxCellBytes)
	c.MaxCellBytes = int(max(maxCell, 0))
	return err
}

func readSecurity(s topologies.Settings, site hadoopconf.Conf, c *hbase.Config) (err error) {
	if key := "hbase.client.netty.tls.enabled"; site.Bool(key, false) {
		return site.Errorf(key, "sluice cannot use TLS for HBase's RPC")
	}
	login := kerberos.Config{Principal: s.String("kerberosPrincipal"), Keytab: s.Path("kerberosKeytab")}
	if c.Kerberos, err = hadoopsasl.NewHBase(site, login); err != nil {
		if name := written(s, "kerberosPrincipal", "kerberosKeytab"); name != "" {
			s.Fail(name, err.Error())
			return nil
		}
	}
	return err
}
