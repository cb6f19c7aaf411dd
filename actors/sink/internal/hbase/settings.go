package hbase

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unicode"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/hadoopsasl"
	"github.com/sluicehq/sluice/internal/client/hbase"
	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/client/zookeeper"
	"github.com/sluicehq/sluice/topologies"
)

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
