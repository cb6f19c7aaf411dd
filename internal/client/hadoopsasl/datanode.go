package hadoopsasl

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"

	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/encoding/pb"
)

const (
	dataTransferMagic = "\xde\xad\xbe\xef"
	statusUnknownKey  = 1 // DataTransferEncryptorStatus
	suiteAESCTR       = 2 // CipherSuiteProto
)

// ErrStaleKey means that a DataNode does not know the encryption key. Get a new one from the NameNode.
var ErrStaleKey = errors.New("the DataNode does not know the data encryption key")

// Transfer is what a DataNode may ask of a client.
type Transfer struct {
	// Port is the DataNode's transfer port. One below 1024 proves that root started the DataNode, and takes no SASL.
	Port int
	// Token is the block's access token, an encoded TokenProto.
	Token []byte
	// Key is the encoded DataEncryptionKeyProto from getDataEncryptionKey. It is nil unless
	// the NameNode's server defaults say encryptDataTransfer.
	Key []byte
}

// DataNode protects a connection to a DataNode, before its first operation. It returns conn
// itself if the cluster does not protect data transfers.
func (c *Client) DataNode(conn net.Conn, t Transfer) (net.Conn, error) {
	encode := base64.StdEncoding.EncodeToString
	d := &digest{uri: "hdfs/0", wanted: c.dataProtection, ciphers: []string{"3des", "rc4"}}
	switch {
	case t.Key != nil:
		key, err := pb.Parse(t.Key)
		if err != nil {
			return nil, fmt.Errorf("data encryption key: %w", err)
		}
		d.user, d.password = fmt.Sprintf("%d %s %s", int32(key.Uint(1)), key.String(2), encode(key.Bytes(3))), encode(key.Bytes(4))
		d.wanted = []kerberos.QOP{kerberos.Privacy}
		if algorithm := key.String(6); slices.Contains(d.ciphers, algorithm) {
			d.ciphers = []string{algorithm}
		}
	case c.login == nil || c.insecure.Load() || t.Port < 1024:
		return conn, nil
	case len(c.dataProtection) == 0 && c.conf.Bool("ignore.secure.ports.for.testing", false):
		return conn, nil
	case len(c.dataProtection) == 0: // the DataNode would close the connection without a word
		return nil, fmt.Errorf("a secure DataNode on an unprivileged port needs SASL; set %s as on the cluster", keyDataProtection)
	default:
		token, err := pb.Parse(t.Token)
		if err != nil {
			return nil, fmt.Errorf("block token: %w", err)
		}
		d.user, d.password = encode(token.Bytes(1)), encode(token.Bytes(2))
	}
	protected, err := c.negotiateTransfer(conn, d)
	if err != nil {
		return nil, fmt.Errorf("SASL with the DataNode: %w", namingKey(err, keyDataProtection))
	}
	return protected, nil
}

func (c *Client) negotiateTransfer(conn net.Conn, d *digest) (net.Conn, error) {
	challenge, err := transferCall(conn, dataTransferMagic, transferMessage(nil))
	if err != nil {
		return nil, fmt.Errorf("%w; check that %s is set as on the DataNode", err, keyDataProtection)
	}
	response, err := d.respond(challenge.Bytes(2))
	if err != nil {
		return nil, err
	}
	message := transferMessage(response)
	if d.qop == kerberos.Privacy {
		if suite := c.conf.Get(keyCipherSuites); suite != "" && suite != "AES/CTR/NoPadding" {
			return nil, c.conf.Errorf(keyCipherSuites, "%q is not supported; use AES/CTR/NoPadding", suite)
		}
		// Offered even if it is not configured here: a DataNode without it ignores the offer.
		message = message.Message(4, pb.Builder{}.Uint(1, suiteAESCTR))
	}
	outcome, err := transferCall(conn, "", message)
	if err == nil {
		err = d.verify(outcome.Bytes(2))
	}
	if err != nil || d.qop == kerberos.Authentication {
		return conn, err
	}
	layer, err := d.layer()
	if err != nil {
		return nil, err
	}
	if d.qop == kerberos.Privacy && outcome.Has(4) {
		return newCTRConn(conn, layer, outcome.Message(4))
	}
	return &wrappedConn{Conn: conn, layer: layer, framing: lengthPrefixed()}, nil
}

// transferMessage is a DataTransferEncryptorMessageProto with the status SUCCESS.
func transferMessage(payload []byte) pb.Builder { return pb.Builder{}.Uint(1, 0).Bytes(2, payload) }

func transferCall(conn net.Conn, prefix string, message pb.Builder) (pb.Message, error) {
	if _, err := conn.Write(message.Delimited([]byte(prefix))); err != nil {
		return pb.Message{}, err
	}
	size, err := binary.ReadUvarint(byteReader{conn})
	if err != nil {
		return pb.Message{}, err
	}
	encoded, err := readSized(conn, size, maxHandshakeBytes)
	if err != nil {
		return pb.Message{}, err
	}
	reply, err := pb.Parse(encoded)
	switch {
	case err != nil:
		return reply, err
	case reply.Uint(1) == statusUnknownKey:
		return reply, ErrStaleKey
	case reply.Uint(1) != 0:
		return reply, fmt.Errorf("refused: %.500q", reply.String(3))
	}
	return reply, nil
}

// byteReader reads no further than it is asked to.
type byteReader struct{ io.Reader }

func (r byteReader) ReadByte() (byte, error) {
	var b [1]byte
	_, err := io.ReadFull(r.Reader, b[:])
	return b[0], err
}

// ctrChunkBytes is how much is encrypted for one write, and so the buffer of a connection.
const ctrChunkBytes = 64 << 10

// ctrConn encrypts each direction as one AES/CTR stream, in the place of SASL's own ciphers.
type ctrConn struct {
	net.Conn
	send, receive cipher.Stream
	buffer        []byte
}

// newCTRConn takes the keys from a CipherOptionProto, whose "in" and "out" are the DataNode's.
func newCTRConn(conn net.Conn, layer securityLayer, option pb.Message) (net.Conn, error) {
	if option.Uint(1) != suiteAESCTR {
		return nil, fmt.Errorf("the DataNode chose cipher suite %d, which was not offered", option.Uint(1))
	}
	send, err := ctrStream(layer, option.Bytes(2), option.Bytes(3))
	if err != nil {
		return nil, err
	}
	receive, err := ctrStream(layer, option.Bytes(4), option.Bytes(5))
	if err != nil {
		return nil, err
	}
	return &ctrConn{Conn: conn, send: send, receive: receive}, nil
}

func ctrStream(layer securityLayer, wrappedKey, iv []byte) (cipher.Stream, error) {
	key, err := layer.Unwrap(wrappedKey)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil || len(iv) != aes.BlockSize {
		return nil, errors.New("the DataNode's AES key or IV has the wrong size")
	}
	return cipher.NewCTR(block, iv), nil
}

func (c *ctrConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.receive.XORKeyStream(p[:n], p[:n])
	return n, err
}

func (c *ctrConn) Write(p []byte) (written int, err error) {
	for chunk := range slices.Chunk(p, ctrChunkBytes) {
		c.buffer = slices.Grow(c.buffer[:0], len(chunk))[:len(chunk)]
		c.send.XORKeyStream(c.buffer, chunk)
		n, err := c.Conn.Write(c.buffer)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}

// NetConn returns the connection below.
func (c *ctrConn) NetConn() net.Conn { return c.Conn }
