package hadoopsasl

import (
	"cmp"
	"crypto/md5"
	"crypto/rand"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/internal/client/kerberos"
)

// digest is the client of SASL's DIGEST-MD5 (RFC 2831). The mechanism is obsolete, but it is
// the one that DataNodes speak.
type digest struct {
	user, password, uri string
	wanted              []kerberos.QOP
	ciphers             []string // for privacy, the preferred one first
	cnonce              string   // random if empty

	// Set by respond.
	qop       kerberos.QOP
	cipher    string
	maxBuffer int
	secret    []byte // H(A1)
	proof     string // the rspauth that the server must send
}

func digestQOPs() map[kerberos.QOP]string {
	return map[kerberos.QOP]string{kerberos.Authentication: "auth", kerberos.Integrity: "auth-int", kerberos.Privacy: "auth-conf"}
}

// directives splits name=value pairs at the commas outside quotes. The first of a name counts.
func directives(challenge []byte) map[string]string {
	pairs := map[string]string{}
	var pair []byte
	quoted := false
	for i := 0; i <= len(challenge); i++ {
		switch {
		case i == len(challenge) || challenge[i] == ',' && !quoted:
			name, value, _ := strings.Cut(string(pair), "=")
			if name = strings.ToLower(strings.TrimSpace(name)); pairs[name] == "" {
				pairs[name] = strings.TrimSpace(value)
			}
			pair = pair[:0]
		case challenge[i] == '"':
			quoted = !quoted
		case challenge[i] == '\\' && i+1 < len(challenge):
			i++
			fallthrough
		default:
			pair = append(pair, challenge[i])
		}
	}
	return pairs
}

func commaList(s string) []string { return strings.Fields(strings.ReplaceAll(s, ",", " ")) }

func md5Of(parts ...string) []byte {
	sum := md5.Sum([]byte(strings.Join(parts, ":")))
	return sum[:]
}

// choose picks the QOP, the cipher and the buffer size from the server's offer.
func (d *digest) choose(offer map[string]string) (err error) {
	var offered kerberos.QOP
	for qop, name := range digestQOPs() {
		if slices.Contains(commaList(cmp.Or(offer["qop"], "auth")), name) {
			offered |= qop
		}
	}
	if d.qop, err = kerberos.ChooseQOP(d.wanted, offered); err != nil {
		return err
	}
	if d.qop == kerberos.Privacy {
		i := slices.IndexFunc(d.ciphers, func(name string) bool { return slices.Contains(commaList(offer["cipher"]), name) })
		if i < 0 {
			return fmt.Errorf("the server offers the ciphers %.100q, but only %s can be used", offer["cipher"], strings.Join(d.ciphers, " or "))
		}
		d.cipher = d.ciphers[i]
	}
	if d.maxBuffer, err = strconv.Atoi(cmp.Or(offer["maxbuf"], "65536")); err != nil || d.maxBuffer <= maxDigestOverhead || offer["nonce"] == "" {
		return errors.New("the server's DIGEST-MD5 challenge is malformed")
	}
	return nil
}

// respond answers the first challenge.
func (d *digest) respond(challenge []byte) ([]byte, error) {
	offer := directives(challenge)
	if err := d.choose(offer); err != nil {
		return nil, err
	}
	const count = "00000001"
	realm, nonce, cnonce, qop := offer["realm"], offer["nonce"], cmp.Or(d.cnonce, rand.Text()), digestQOPs()[d.qop]
	d.secret = md5Of(string(md5Of(d.user, realm, d.password)), nonce, cnonce)
	value := func(method string) string {
		a2 := method + ":" + d.uri
		if d.qop != kerberos.Authentication {
			a2 += ":" + strings.Repeat("0", 32)
		}
		return hex.EncodeToString(md5Of(hex.EncodeToString(d.secret), nonce, count, cnonce, qop, hex.EncodeToString(md5Of(a2))))
	}
	d.proof = value("")

	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace
	response := fmt.Sprintf(`username="%s",realm="%s",nonce="%s",nc=%s,cnonce="%s",digest-uri="%s",response=%s,qop=%s`,
		escape(d.user), escape(realm), escape(nonce), count, cnonce, d.uri, value("AUTHENTICATE"), qop)
	if offer["charset"] != "" {
		response = "charset=utf-8," + response
	}
	if d.cipher != "" {
		response += `,cipher="` + d.cipher + `"`
	}
	return []byte(response), nil
}

// verify checks that the server knows the password too.
func (d *digest) verify(challenge []byte) error {
	if subtle.ConstantTimeCompare([]byte(directives(challenge)["rspauth"]), []byte(d.proof)) != 1 {
		return errors.New("the server did not prove its identity")
	}
	return nil
}
