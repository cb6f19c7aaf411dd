package webhdfs

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/security/keystores"
)

// Config says which cluster a Client talks to, and as whom.
type Config struct {
	URL       *url.URL // webhdfs:// or swebhdfs://, with a host or a name service
	Hadoop    hadoopconf.Conf
	User      string          // for simple authentication
	ProxyUser string          // to impersonate; "" for nobody
	Kerberos  kerberos.Config // used if it names a principal, or if Hadoop asks for Kerberos
	Timeout   time.Duration   // of one call; 0 is 30 s
}

func (c Config) secure() bool { return c.URL.Scheme == "swebhdfs" }

// nameNodes returns the HTTP addresses of the NameNodes.
func (c Config) nameNodes() ([]string, error) {
	key, port := "dfs.namenode.http-address.", "9870"
	if c.secure() {
		key, port = "dfs.namenode.https-address.", "9871"
	}
	if c.URL.Port() != "" {
		return []string{c.URL.Host}, nil
	}
	service := c.URL.Host
	var addresses []string
	for _, id := range c.Hadoop.List("dfs.ha.namenodes." + service) {
		key := key + service + "." + id
		address := c.Hadoop.Get(key)
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			return nil, c.Hadoop.Errorf(key, "want host:port, for name service %s", service)
		}
		if net.ParseIP(host).IsUnspecified() { // a bind address: the host is that of RPC
			host, _, _ = net.SplitHostPort(c.Hadoop.Get("dfs.namenode.rpc-address." + service + "." + id))
		}
		addresses = append(addresses, net.JoinHostPort(host, port))
	}
	if len(addresses) == 0 {
		addresses = []string{cmp.Or(c.Hadoop.Get(key+service), net.JoinHostPort(c.URL.Hostname(), port))}
	}
	return addresses, nil
}

// tls trusts the truststore of Hadoop's ssl-client.xml, or else the system's roots.
func (c Config) tls() (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if !c.secure() {
		return config, nil
	}
	ssl, err := hadoopconf.LoadFrom(hadoopconf.Dirs(), cmp.Or(c.Hadoop.Get("hadoop.ssl.client.conf"), "ssl-client.xml"))
	if err != nil {
		return nil, err
	}
	const truststore, keystore = "ssl.client.truststore.location", "ssl.client.keystore.location"
	if path := ssl.Get(truststore); path != "" {
		if config.RootCAs, err = keystores.LoadTruststore(path, ssl.Get("ssl.client.truststore.password")); err != nil {
			return nil, ssl.Errorf(truststore, "%w", err)
		}
	}
	if path := ssl.Get(keystore); path != "" && c.Hadoop.Bool("hadoop.ssl.require.client.cert", false) {
		certificate, err := keystores.LoadKeystore(path, ssl.Get("ssl.client.keystore.password"))
		if err != nil {
			return nil, ssl.Errorf(keystore, "%w", err)
		}
		config.Certificates = []tls.Certificate{certificate}
	}
	return config, nil
}

// creation is how new files and directories are made.
type creation struct {
	fileMode, dirMode string // octal
	blockSize         int64  // 0: the server's default
	replication       int    // 0: the server's default
}

func (c Config) creation() (creation, error) {
	const key = "fs.permissions.umask-mode"
	umask, ok := parseUmask(cmp.Or(c.Hadoop.Get(key), "022"))
	if !ok {
		return creation{}, c.Hadoop.Errorf(key, "want a umask such as 022 or u=rwx,g=rx,o=")
	}
	blockSize, err := c.Hadoop.Size("dfs.blocksize", 0)
	if err != nil {
		return creation{}, err
	}
	replication, err := c.Hadoop.Int("dfs.replication", 0)
	return creation{fmt.Sprintf("%o", 0o666&^umask), fmt.Sprintf("%o", 0o777&^umask), blockSize, int(replication)}, err
}

// parseUmask reads the octal form, or the symbolic one, which lists what is allowed.
func parseUmask(text string) (umask uint64, ok bool) {
	if n, err := strconv.ParseUint(text, 8, 9); err == nil {
		return n, true
	}
	bits := map[rune]uint64{'u': 0o700, 'g': 0o070, 'o': 0o007, 'a': 0o777, 'r': 0o444, 'w': 0o222, 'x': 0o111}
	union := func(letters string) (n uint64) {
		for _, letter := range letters {
			n |= bits[letter]
		}
		return n
	}
	umask = 0o777
	for clause := range strings.SplitSeq(text, ",") {
		who, what, found := strings.Cut(strings.TrimSpace(clause), "=")
		if !found || strings.Trim(who, "ugoa") != "" || strings.Trim(what, "rwx") != "" {
			return 0, false
		}
		umask &^= union(cmp.Or(who, "a")) & union(what)
	}
	return umask, true
}
