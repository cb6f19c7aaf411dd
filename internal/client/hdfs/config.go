package hdfs

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/hadoopsasl"
	"github.com/sluicehq/sluice/internal/client/kerberos"
)

// Config is what a Client needs. [Configure] fills it in.
type Config struct {
	NameNodes []string // host:port; several for a high-availability name service
	User      string
	ProxyUser string // whom User impersonates; "" for nobody
	// Security is nil for simple authentication. The Client closes it.
	Security *hadoopsasl.Client

	// Timeout bounds one NameNode call with its retries, and the wait for a DataNode.
	Timeout time.Duration
	// DataNodeIdleTimeout is how long DataNodes keep a silent connection.
	DataNodeIdleTimeout time.Duration

	Replication int
	MinReplicas int // a block is not written to fewer DataNodes
	BlockSize   int64
	Umask       fs.FileMode
	UseHostname bool // dial DataNodes by name, not by the IP address the NameNode sees

	Log *slog.Logger
}

const (
	defaultPort    = "8020"
	defaultTimeout = 30 * time.Second
)

// Configure returns the configuration for the authority of an hdfs:// URL, which is
// host[:port] or a name service. It opens no connection.
func Configure(conf hadoopconf.Conf, authority string) (Config, error) {
	cfg := Config{
		User:        hadoopconf.User(),
		Timeout:     defaultTimeout,
		UseHostname: conf.Bool("dfs.client.use.datanode.hostname", false),
		Log:         slog.New(slog.DiscardHandler),
	}
	var errs [6]error
	cfg.NameNodes, errs[0] = nameNodeAddresses(conf, authority)
	cfg.Replication, errs[1] = replication(conf)
	cfg.BlockSize, errs[2] = blockSize(conf)
	cfg.Umask, errs[3] = umask(conf)
	cfg.DataNodeIdleTimeout, errs[4] = conf.Duration("dfs.client.socket-timeout", time.Minute, time.Millisecond)
	cfg.Security, errs[5] = hadoopsasl.New(conf, kerberos.Config{}) // with the ticket cache; a caller with a keytab replaces it
	if cfg.Security != nil {
		cfg.Security.Close() // it still logs in, but does not renew a cache that the caller may not use
	}
	return cfg, errors.Join(errs[:]...)
}

// ConfigureAs is Configure with a Kerberos login of the caller's own.
func ConfigureAs(conf hadoopconf.Conf, authority string, login kerberos.Config) (Config, error) {
	cfg, err := Configure(conf, authority)
	if err == nil {
		cfg.Security, err = hadoopsasl.New(conf, login)
	}
	return cfg, err
}

func nameNodeAddresses(conf hadoopconf.Conf, authority string) ([]string, error) {
	service := authority
	if host, _, err := net.SplitHostPort(authority); err == nil {
		service = host // Hadoop ignores the default port after a name service
	}
	ids := conf.List("dfs.ha.namenodes." + service)
	if len(ids) == 0 {
		if address := conf.Get("dfs.namenode.rpc-address." + authority); address != "" {
			authority = address
		}
		return []string{withPort(authority)}, nil
	}
	var addresses []string
	for _, id := range ids {
		key := "dfs.namenode.rpc-address." + service + "." + id
		address := conf.Get(key)
		if address == "" {
			return nil, conf.Errorf("dfs.ha.namenodes."+service, "it lists a NameNode without an address: set %s", key)
		}
		addresses = append(addresses, withPort(strings.TrimPrefix(address, "hdfs://")))
	}
	return addresses, nil
}

func withPort(address string) string {
	if _, _, err := net.SplitHostPort(address); err == nil {
		return address
	}
	return net.JoinHostPort(strings.Trim(address, "[]"), defaultPort)
}

func replication(conf hadoopconf.Conf) (int, error) {
	const key, limit = "dfs.replication", 512
	n, err := conf.Int(key, 3)
	if err == nil && (n < 1 || n > limit) {
		err = conf.Errorf(key, "it must be between 1 and %d", limit)
	}
	return int(n), err
}

func blockSize(conf hadoopconf.Conf) (int64, error) {
	key := "dfs.blocksize"
	if conf.Get(key) == "" && conf.Get("dfs.block.size") != "" {
		key = "dfs.block.size"
	}
	n, err := conf.Size(key, 128<<20)
	if err == nil && (n <= 0 || n%chunkSize != 0) {
		err = conf.Errorf(key, "it must be a positive multiple of %d", chunkSize)
	}
	return n, err
}

func umask(conf hadoopconf.Conf) (fs.FileMode, error) {
	const key = "fs.permissions.umask-mode"
	text := conf.Get(key)
	if text == "" {
		return 0o022, nil
	}
	if n, err := strconv.ParseUint(text, 8, 9); err == nil {
		return fs.FileMode(n), nil
	}
	allowed, err := symbolicMode(text)
	if err != nil {
		return 0, conf.Errorf(key, "it must be octal, as in 022, or symbolic, as in u=rwx,g=rx,o=")
	}
	return fs.ModePerm &^ allowed, nil
}

// symbolicMode parses a mode such as "u=rwx,go=rx".
func symbolicMode(text string) (mode fs.FileMode, err error) {
	classes := map[rune]fs.FileMode{'u': 0o700, 'g': 0o070, 'o': 0o007, 'a': 0o777}
	rights := map[rune]fs.FileMode{'r': 0o444, 'w': 0o222, 'x': 0o111}
	union := func(letters string, bits map[rune]fs.FileMode) (all fs.FileMode) {
		for _, letter := range letters {
			if bits[letter] == 0 {
				err = fmt.Errorf("unexpected %q", letter)
			}
			all |= bits[letter]
		}
		return all
	}
	for clause := range strings.SplitSeq(text, ",") {
		who, what, ok := strings.Cut(strings.TrimSpace(clause), "=")
		if !ok {
			return 0, errors.New("missing =")
		}
		if who == "" {
			who = "a"
		}
		mode |= union(who, classes) & union(what, rights)
	}
	return mode, err
}
