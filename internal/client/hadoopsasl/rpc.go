package hadoopsasl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/encoding/pb"
)

// saslCallID marks SASL messages among RPC calls; its low byte marks the connection header.
const saslCallID = -33

// RpcSaslProto.SaslState.
const (
	stateSuccess = iota
	stateNegotiate
	stateInitiate
	stateChallenge
	stateResponse
	stateWrap
)

// RemoteError is an exception with which a server ends a negotiation or a connection.
type RemoteError struct{ Class, Message string }

func (e *RemoteError) Error() string {
	return fmt.Sprintf("the server refused the connection: %.500q (%.100q)", e.Message, e.Class)
}

// Session is an authenticated RPC connection.
type Session struct {
	net.Conn
	// Principal is who the server knows us as. It is empty with simple authentication: then
	// the connection context must name the user. Otherwise that context names only an
	// effective user, and only to act as a proxy for it.
	Principal kerberos.Principal
}

// AuthProtocol is the last byte of the connection header, which the caller sends before RPC.
func (c *Client) AuthProtocol() byte {
	if c.login == nil {
		return 0
	}
	return saslCallID & 0xff
}

// RPC authenticates a connection to the NameNode at host. The connection context is sent next.
func (c *Client) RPC(ctx context.Context, conn net.Conn, host string) (Session, error) {
	if c.login == nil {
		return Session{Conn: conn}, nil
	}
	offer, err := saslCall(conn, pb.Builder{}.Uint(2, stateNegotiate))
	if err != nil {
		return Session{}, err
	}
	method, ok := offered(offer, "KERBEROS")
	if !ok || offer.Uint(2) != stateNegotiate {
		return c.simpleRPC(conn, offer)
	}
	service, err := c.checkNameNode(ctx, kerberos.Principal{Name: method.String(3), Instance: method.String(4)}, host)
	if err != nil {
		return Session{}, err
	}
	principal, err := c.login.Login(ctx)
	if err != nil {
		return Session{}, err
	}
	sasl, token, err := c.login.SASL(ctx, service, c.rpcProtection)
	if err != nil {
		return Session{}, err
	}
	if err := exchange(conn, sasl, initiation(method).Bytes(3, token)); err != nil {
		return Session{}, authError(c.login, principal, service, namingKey(err, keyRPCProtection))
	}
	c.insecure.Store(false)
	if sasl.QOP() != kerberos.Authentication {
		conn = &wrappedConn{Conn: conn, layer: sasl, framing: framing{write: writeWrapped, read: readWrapped}}
	}
	return Session{Conn: conn, Principal: principal}, nil
}

// exchange answers challenges until the server reports success. It ends, because the
// mechanism takes only two.
func exchange(conn net.Conn, sasl *kerberos.SASL, message pb.Builder) error {
	for {
		reply, err := saslCall(conn, message)
		switch {
		case err != nil:
			return err
		case reply.Uint(2) == stateSuccess && sasl.Done():
			return nil
		case reply.Uint(2) != stateChallenge:
			return errors.New("the server ended the negotiation without proving its identity")
		}
		token, err := sasl.Step(reply.Bytes(3))
		if err != nil {
			return err
		}
		message = pb.Builder{}.Uint(2, stateResponse).Bytes(3, token)
	}
}

// simpleRPC handles a server that does not offer Kerberos.
func (c *Client) simpleRPC(conn net.Conn, offer pb.Message) (Session, error) {
	method, listed := offered(offer, "SIMPLE")
	if !listed && offer.Uint(2) != stateSuccess {
		return Session{}, errors.New("the server offers neither Kerberos nor simple authentication")
	}
	if err := c.CheckFallback(); err != nil {
		return Session{}, err
	}
	if listed { // this message has no reply
		if err := writeSASL(conn, initiation(method)); err != nil {
			return Session{}, err
		}
	}
	c.insecure.Store(true)
	return Session{Conn: conn}, nil
}

func offered(offer pb.Message, method string) (pb.Message, bool) {
	methods := offer.Messages(4)
	if i := slices.IndexFunc(methods, func(m pb.Message) bool { return m.String(1) == method }); i >= 0 {
		return methods[i], true
	}
	return pb.Message{}, false
}

// initiation chooses an offered method by repeating it; the server compares every field.
func initiation(method pb.Message) pb.Builder {
	var choice pb.Builder
	for field := pb.Number(1); field <= 4; field++ {
		if method.Has(field) {
			choice = choice.Bytes(field, method.Bytes(field))
		}
	}
	return pb.Builder{}.Uint(2, stateInitiate).Message(4, choice)
}

func saslCall(conn net.Conn, message pb.Builder) (pb.Message, error) {
	if err := writeSASL(conn, message); err != nil {
		return pb.Message{}, err
	}
	return readSASL(conn, maxHandshakeBytes)
}

func writeSASL(w io.Writer, message pb.Builder) error {
	const protobufKind, finalPacket, noRetry = 2, 0, -1
	header := pb.Builder{}.Uint(1, protobufKind).Uint(2, finalPacket).Sint(3, saslCallID).Bytes(4, nil).Sint(5, noRetry)
	return writeFrame(w, message.Delimited(header.Delimited(nil)))
}

func readSASL(r io.Reader, limit int) (pb.Message, error) {
	frame, err := readFrame(r, limit)
	if err != nil {
		return pb.Message{}, err
	}
	header, rest, err := pb.ParseDelimited(frame)
	switch {
	case err != nil:
		return pb.Message{}, err
	case header.Uint(2) != 0:
		return pb.Message{}, &RemoteError{Class: header.String(4), Message: header.String(5)}
	case int32(header.Uint(1)) != saslCallID:
		return pb.Message{}, errors.New("the server sent a response outside SASL")
	}
	message, _, err := pb.ParseDelimited(rest)
	return message, err
}

func writeWrapped(w io.Writer, token []byte) error {
	return writeSASL(w, pb.Builder{}.Uint(2, stateWrap).Bytes(3, token))
}

func readWrapped(r io.Reader) ([]byte, error) {
	message, err := readSASL(r, maxFrameBytes)
	if err == nil && message.Uint(2) != stateWrap {
		err = errors.New("the server sent an unprotected response")
	}
	return message.Bytes(3), err
}

const keyNameNodePrincipal = "dfs.namenode.kerberos.principal"

// checkNameNode compares the principal that the server at host claims, which has no realm,
// with the configuration. It returns the principal to get a ticket for. Without this check
// any holder of a service key in the realm could pose as the NameNode.
func (c *Client) checkNameNode(ctx context.Context, claimed kerberos.Principal, host string) (kerberos.Principal, error) {
	const keyPattern = keyNameNodePrincipal + ".pattern"
	var configured kerberos.Principal
	if text := c.conf.Get(keyNameNodePrincipal); text != "" {
		var err error
		if configured, err = kerberos.ParsePrincipal(text); err != nil {
			return claimed, c.conf.Errorf(keyNameNodePrincipal, "%v", err)
		}
	}
	claimed.Realm = configured.Realm

	if pattern := c.conf.Get(keyPattern); pattern != "" {
		glob, err := compileGlob(pattern)
		if err != nil {
			return claimed, c.conf.Errorf(keyPattern, "%q is not a glob pattern", pattern)
		}
		if claimed.Realm == "" {
			if claimed.Realm, err = c.login.RealmOf(ctx, claimed.Instance); err != nil {
				return claimed, err
			}
		}
		if !glob.MatchString(claimed.String()) {
			return claimed, fmt.Errorf("the server claims the Kerberos principal %q, which does not match %s = %q", claimed, keyPattern, pattern)
		}
		return claimed, nil
	}
	if configured.Name == "" {
		return claimed, fmt.Errorf("the server claims the Kerberos principal %q, but %s is not set; put the cluster's hdfs-site.xml into HADOOP_CONF_DIR", claimed, keyNameNodePrincipal)
	}
	matches := func(name string) bool { return configured.OnHost(name) == claimed }
	if matches(host) || configured.Instance == kerberos.HostPlaceholder && slices.ContainsFunc(kerberos.CanonicalNames(ctx, host), matches) {
		return claimed, nil
	}
	return claimed, fmt.Errorf("the server claims the Kerberos principal %q, but %s expects %q; check that setting and the NameNode's host name", claimed, keyNameNodePrincipal, configured.OnHost(host))
}

// compileGlob translates Hadoop's glob syntax: * ? [set] [!set] {a,b} and \ to escape.
func compileGlob(pattern string) (*regexp.Regexp, error) {
	var out strings.Builder
	braces, inSet := 0, false
	for i := 0; i < len(pattern); i++ {
		switch c := pattern[i]; {
		case c == '\\' && i+1 < len(pattern):
			i++
			out.WriteString(regexp.QuoteMeta(pattern[i : i+1]))
		case inSet && c == '!' && pattern[i-1] == '[':
			out.WriteByte('^')
		case inSet || c == '[':
			inSet = c != ']'
			out.WriteByte(c)
		case c == '*':
			out.WriteString(".*")
		case c == '?':
			out.WriteByte('.')
		case c == '{':
			braces++
			out.WriteString("(?:")
		case c == ',' && braces > 0:
			out.WriteByte('|')
		case c == '}' && braces > 0:
			braces--
			out.WriteByte(')')
		default:
			out.WriteString(regexp.QuoteMeta(pattern[i : i+1]))
		}
	}
	return regexp.Compile("^(?:" + out.String() + ")$")
}
