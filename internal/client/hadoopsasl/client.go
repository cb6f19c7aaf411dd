// Package hadoopsasl secures connections to Hadoop's servers: RPC to a NameNode
// ([Client.RPC]), data transfer with a DataNode ([Client.DataNode]) and RPC to a region
// server ([HBase.RPC]). Each takes a connection, negotiates, and returns a connection that
// signs or encrypts as agreed.
//
// The caller sets the deadline of the connection, and closes it after an error. The
// context bounds the exchanges with the KDC. One goroutine may read from a returned
// connection while another writes; after an error, a timeout included, it is unusable.
package hadoopsasl

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/kerberos"
)

const (
	keyAuthentication = "hadoop.security.authentication"
	keyRPCProtection  = "hadoop.rpc.protection"
	keyFallback       = "ipc.client.fallback-to-simple-auth-allowed"
	keyDataProtection = "dfs.data.transfer.protection"
	keyCipherSuites   = "dfs.encrypt.data.transfer.cipher.suites"
)

// Client holds the security settings of a cluster and the login for it. It is safe for
// concurrent use. The zero value uses simple authentication.
type Client struct {
	conf           hadoopconf.Conf
	login          *kerberos.Client // nil with simple authentication
	rpcProtection  []kerberos.QOP
	dataProtection []kerberos.QOP // empty: a DataNode is not sent SASL unless transfers are encrypted
	insecure       atomic.Bool    // the NameNode has made us fall back to simple authentication
}

// New checks the settings; it opens no connection. Kerberos is used if Hadoop's
// configuration asks for it or, as in Flume, if login names a principal or a keytab.
func New(conf hadoopconf.Conf, login kerberos.Config) (*Client, error) {
	secure, err := usesKerberos(conf, keyAuthentication, login)
	if err != nil {
		return nil, err
	}
	c := &Client{conf: conf}
	if !secure {
		return c, nil
	}
	if c.rpcProtection, err = protection(conf, keyRPCProtection, kerberos.Authentication); err != nil {
		return nil, err
	}
	if c.dataProtection, err = protection(conf, keyDataProtection); err != nil {
		return nil, err
	}
	if c.login, err = kerberos.New(login); err != nil {
		return nil, err
	}
	return c, nil
}

func usesKerberos(conf hadoopconf.Conf, key string, login kerberos.Config) (bool, error) {
	method := strings.ToLower(conf.Get(key))
	if method != "" && method != "simple" && method != "kerberos" {
		return false, conf.Errorf(key, "%q is not supported; use simple or kerberos", method)
	}
	return method == "kerberos" || login.Principal != "" || login.Keytab != "", nil
}

// Kerberos returns the login, or nil with simple authentication.
func (c *Client) Kerberos() *kerberos.Client { return c.login }

// CheckFallback returns an error unless simple authentication may take the place of Kerberos.
func (c *Client) CheckFallback() error { return fallBack(c.conf, keyFallback) }

// Close ends the renewal of tickets.
func (c *Client) Close() {
	if c.login != nil {
		c.login.Close()
	}
}

// protection reads a list of levels, the preferred one first.
func protection(conf hadoopconf.Conf, key string, fallback ...kerberos.QOP) ([]kerberos.QOP, error) {
	levels := map[string]kerberos.QOP{"authentication": kerberos.Authentication, "integrity": kerberos.Integrity, "privacy": kerberos.Privacy}
	var list []kerberos.QOP
	for _, name := range conf.List(key) {
		level, ok := levels[strings.ToLower(name)]
		if !ok {
			return nil, conf.Errorf(key, "%q is not authentication, integrity or privacy", name)
		}
		list = append(list, level)
	}
	if list == nil {
		return fallback, nil
	}
	return list, nil
}

// namingKey adds to a mismatch of protection levels the setting that fixes it.
func namingKey(err error, key string) error {
	if _, mismatch := errors.AsType[*kerberos.QOPError](err); mismatch {
		return fmt.Errorf("%w; set %s as on the server", err, key)
	}
	return err
}

// authError explains a failed exchange. A ticket that the server has refused is dropped,
// since the server's key may have changed.
func authError(login *kerberos.Client, client, service kerberos.Principal, err error) error {
	if _, refused := errors.AsType[*RemoteError](err); refused {
		login.Forget(service)
		err = fmt.Errorf("%w; check that the clocks agree and that the server's keytab for %s is current", err, service)
	}
	return fmt.Errorf("authenticating as %s: %w", client, err)
}

// fallBack decides about a server that offers only simple authentication.
func fallBack(conf hadoopconf.Conf, key string) error {
	if !conf.Bool(key, false) {
		return fmt.Errorf("the server does not use Kerberos, but the client is configured for it; remove the Kerberos settings, or set %s to true", key)
	}
	return nil
}
