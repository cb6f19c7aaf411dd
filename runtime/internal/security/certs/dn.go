package certs

import (
	"encoding/asn1"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"unicode/utf16"
)

// keywords are the attribute types that RFC 2253 names; Java writes all others as OIDs.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// rdnSET is a relative distinguished name; the suffix tells encoding/asn1 that it is a SET.
type rdnSET []attribute

// distinguishedName formats a DER name as Java's X500Principal.getName does, since
// Kafka's ACLs hold that text. pkix.Name.String reorders and escapes differently.
func distinguishedName(der []byte) (string, error) {
	var rdns []rdnSET
	if rest, err := asn1.Unmarshal(der, &rdns); err != nil || len(rest) > 0 {
		return "", errors.New("malformed subject")
	}
	var parts []string
	for _, rdn := range slices.Backward(rdns) {
		var attributes []string
		for _, a := range rdn {
			attributes = append(attributes, a.String())
		}
		parts = append(parts, strings.Join(attributes, "+"))
	}
	return strings.Join(parts, ","), nil
}

func (a attribute) String() string {
	name, known := keywords[a.Type.String()]
	if !known {
		name = a.Type.String()
	} else if text, ok := decodeString(a.Value); ok {
		return name + "=" + escapeValue(text)
	}
	return name + "=#" + hex.EncodeToString(a.Value.FullBytes)
}

func decodeString(v asn1.RawValue) (string, bool) {
	if v.Class != asn1.ClassUniversal {
		return "", false
	}
	var units []uint16
	switch v.Tag {
	case asn1.TagUTF8String, asn1.TagPrintableString, asn1.TagIA5String, asn1.TagGeneralString:
		return string(v.Bytes), true
	case asn1.TagT61String: // Latin-1
		for _, b := range v.Bytes {
			units = append(units, uint16(b))
		}
	case asn1.TagBMPString:
		for b := v.Bytes; len(b) >= 2; b = b[2:] {
			units = append(units, binary.BigEndian.Uint16(b))
		}
	default:
		return "", false
	}
	return string(utf16.Decode(units)), true
}

func escapeValue(text string) string {
	from, to := len(text)-len(strings.TrimLeft(text, " \r")), len(strings.TrimRight(text, " \r"))
	var b strings.Builder
	for i, c := range text {
		if c == 0 {
			b.WriteString(`\00`)
			continue
		}
		if i < from || i >= to || strings.ContainsRune(`,=+<>#;"\`, c) {
			b.WriteByte('\\')
		}
		b.WriteRune(c)
	}
	return b.String()
}
