package sasl

import (
	"encoding/base64"
	"errors"
	"strings"
	"unicode/utf8"
)

// These errors quote nothing: a confused client may have sent its password.
var (
	errMalformedFirst = errors.New("malformed first SCRAM message")
	errMalformedFinal = errors.New("malformed final SCRAM message")
	errOtherIdentity  = errors.New("the authorization id differs from the user name")
)

// clientFirst is "n,[a=NAME],n=NAME,r=NONCE[,EXTENSION=VALUE...]".
type clientFirst struct {
	header, bare string // the message, split behind its second comma
	user, nonce  string
	token        bool // user is the id of a delegation token
}

func parseClientFirst(message string) (m clientFirst, err error) {
	fields := strings.Split(message, ",")
	if len(fields) < 4 || !validText(message) {
		return m, errMalformedFirst
	}
	user, named := saslName(fields[2], "n=")
	nonce, hasNonce := strings.CutPrefix(fields[3], "r=")
	if !named || !hasNonce || !printable(nonce) || !validExtensions(fields[4:]) {
		return m, errMalformedFirst
	}
	header := fields[0] + "," + fields[1] + ","
	m = clientFirst{header: header, bare: message[len(header):], user: user, nonce: nonce}
	if fields[0] != "n" && fields[0] != "y" {
		return m, errors.New("SCRAM channel binding is not supported")
	}
	if other, _ := saslName(fields[1], "a="); fields[1] != "" && other != user {
		return m, errOtherIdentity
	}
	for _, extension := range fields[4:] { // the others are ignored, as by Kafka
		if strings.EqualFold(extension, "tokenauth=true") {
			m.token = true
		}
	}
	return m, nil
}

// clientFinal is "c=BINDING,r=NONCE[,EXTENSION=VALUE...],p=PROOF".
type clientFinal struct {
	withoutProof   string
	binding, nonce string
	proof          []byte
}

func parseClientFinal(message string) (clientFinal, error) {
	fields := strings.Split(message, ",")
	last := len(fields) - 1
	if len(fields) < 3 || !validText(message) {
		return clientFinal{}, errMalformedFinal
	}
	binding, hasBinding := base64Field(fields[0], "c=")
	nonce, hasNonce := strings.CutPrefix(fields[1], "r=")
	proof, hasProof := base64Field(fields[last], "p=")
	if !hasBinding || !hasNonce || !hasProof || !printable(nonce) || !validExtensions(fields[2:last]) {
		return clientFinal{}, errMalformedFinal
	}
	return clientFinal{message[:len(message)-len(fields[last])-1], string(binding), nonce, proof}, nil
}

var (
	unescapeName = strings.NewReplacer("=2C", ",", "=3D", "=")
	escapeName   = strings.NewReplacer(",", "=2C", "=", "=3D")
)

// saslName reads a user name, in which "=" only starts one of two escapes.
func saslName(field, prefix string) (string, bool) {
	escaped, ok := strings.CutPrefix(field, prefix)
	name := unescapeName.Replace(escaped)
	if !ok || name == "" || escapeName.Replace(name) != escaped {
		return "", false
	}
	return name, true
}

func base64Field(field, prefix string) ([]byte, bool) {
	text, ok := strings.CutPrefix(field, prefix)
	b, err := base64.StdEncoding.DecodeString(text)
	return b, ok && err == nil
}

func validExtensions(fields []string) bool {
	for _, field := range fields {
		if name, value, _ := strings.Cut(field, "="); name == "" || value == "" {
			return false
		}
	}
	return true
}

func validText(s string) bool { return utf8.ValidString(s) && !strings.Contains(s, "\x00") }

func printable(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool { return r < '!' || r > '~' })
}
