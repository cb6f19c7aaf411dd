package hadoopsasl

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/kerberos"
)

const (
	keyHBaseAuthentication = "hbase.security.authentication"
	keyHBaseProtection     = "hbase.rpc.protection"
	keyHBasePrincipal      = "hbase.regionserver.kerberos.principal"
	keyHBaseFallback       = "hbase.ipc.client.fallback-to-simple-auth-allowed"

	// switchToSimple takes the place of a challenge's length if the server has no Kerberos.
	switchToSimple = -88
)

var errSwitchToSimple = errors.New("the server asks for simple authentication")

// HBase authenticates connections to region servers by Kerberos. It is safe for concurrent use.
type HBase struct {
	conf       hadoopconf.Conf
	login      *kerberos.Client
	server     kerberos.Principal
	protection []kerberos.QOP
}

// NewHBase returns nil if neither hbase-site.xml nor login asks for Kerberos. It opens no connection.
func NewHBase(conf hadoopconf.Conf, login kerberos.Config) (*HBase, error) {
	secure, err := usesKerberos(conf, keyHBaseAuthentication, login)
	if !secure {
		return nil, err
	}
	h := &HBase{conf: conf}
	if h.server, err = kerberos.ParsePrincipal(conf.Get(keyHBasePrincipal)); err != nil || h.server.Instance == "" {
		return nil, conf.Errorf(keyHBasePrincipal, "Kerberos needs it in hbase-site.xml, as one principal such as hbase/_HOST@REALM")
	}
	if h.protection, err = protection(conf, keyHBaseProtection, kerberos.Authentication); err != nil {
		return nil, err
	}
	if h.login, err = kerberos.New(login); err != nil {
		return nil, err
	}
	return h, nil
}

// Close ends the renewal of tickets.
func (h *HBase) Close() { h.login.Close() }

// RPC authenticates a connection to the region server at host, after a preamble that names
// Kerberos. The connection header is sent next; as in Hadoop, it names the user only if the
// Session has no Principal.
func (h *HBase) RPC(ctx context.Context, conn net.Conn, host string) (Session, error) {
	principal, err := h.login.Login(ctx)
	if err != nil {
		return Session{}, err
	}
	service, err := h.login.ServiceOn(ctx, h.server, host)
	if err != nil {
		return Session{}, err
	}
	sasl, token, err := h.login.SASL(ctx, service, h.protection)
	for err == nil {
		if err = writeFrame(conn, token); err != nil || sasl.Done() { // the last token has no reply
			break
		}
		if token, err = readHBaseChallenge(conn); err == nil {
			token, err = sasl.Step(token)
		}
	}
	switch {
	case errors.Is(err, errSwitchToSimple):
		return Session{Conn: conn}, fallBack(h.conf, keyHBaseFallback)
	case err != nil:
		return Session{}, authError(h.login, principal, service, namingKey(err, keyHBaseProtection))
	case sasl.QOP() != kerberos.Authentication:
		conn = &wrappedConn{Conn: conn, layer: sasl, framing: lengthPrefixed()}
	}
	return Session{Conn: conn, Principal: principal}, nil
}

// readHBaseChallenge reads a status, and then a token or an exception's class and message.
func readHBaseChallenge(r io.Reader) ([]byte, error) {
	var head struct{ Status, Size int32 }
	if err := binary.Read(r, binary.BigEndian, &head); err != nil {
		return nil, err
	}
	if head.Status == 0 && head.Size == switchToSimple {
		return nil, errSwitchToSimple
	}
	body, err := readSized(r, uint64(uint32(head.Size)), maxHandshakeBytes)
	if err != nil || head.Status == 0 {
		return body, err
	}
	message, _ := readFrame(r, maxHandshakeBytes) // it may be null
	return nil, &RemoteError{Class: string(body), Message: string(message)}
}
