package kerberos

import (
	"context"
	"encoding/base64"

	"golang.org/x/crypto/cryptobyte/asn1"
)

const spnegoOID = "\x06\x06\x2b\x06\x01\x05\x05\x02" // 1.3.6.1.5.5.2 in DER

// Negotiate returns the value of an Authorization header (RFC 4559) for one request to an
// HTTP server, whose service is usually HTTP/host. It authenticates the client; TLS
// authenticates the server.
func (c *Client) Negotiate(ctx context.Context, service Principal) (string, error) {
	t, err := c.serviceTicket(ctx, service)
	if err != nil {
		return "", err
	}
	_, token, err := initiate(t, c.now())
	if err != nil {
		return "", err
	}
	field := func(n asn1.Tag, content []byte) []byte { return der(n.Constructed().ContextSpecific(), content) }
	negTokenInit := der(asn1.SEQUENCE, field(0, der(asn1.SEQUENCE, []byte(krb5OID))), field(2, der(asn1.OCTET_STRING, token)))
	return "Negotiate " + base64.StdEncoding.EncodeToString(der(gssTokenTag, []byte(spnegoOID), field(0, negTokenInit))), nil
}
