package kerberos

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jcmturner/gokrb5/v8/iana/trtype"
	"github.com/jcmturner/gokrb5/v8/messages"
)

// maxTransitedBytes bounds a ticket's list of transited realms, before its expansion.
const maxTransitedBytes = 1024

// realmPath lists the realms from a client's to a server's, both included: those of
// [capaths] if it has the pair, and else those of the hierarchy.
func (c krb5Conf) realmPath(client, server string) []string {
	between := c.list("capaths", client, server)
	if len(between) == 0 {
		return hierarchicalPath(client, server)
	}
	between = slices.DeleteFunc(between, func(realm string) bool { return realm == "." })
	return slices.Compact(slices.Concat([]string{client}, between, []string{server}))
}

// hierarchicalPath leads up from one realm to the nearest common ancestor, or to the top,
// and down to the other.
func hierarchicalPath(from, to string) []string {
	up, down := ancestry(from), ancestry(to)
	for i, realm := range up {
		if common := slices.Index(down, realm); common >= 0 {
			up, down = up[:i+1], down[:common]
			break
		}
	}
	slices.Reverse(down)
	return slices.Concat(up, down)
}

// ancestry lists a realm and its ancestors: A.B and B, or in X.500 style /B/A and /B.
func ancestry(realm string) (realms []string) {
	for realm != "" {
		realms = append(realms, realm)
		if realm[0] == '/' {
			realm = realm[:strings.LastIndexByte(realm, '/')]
		} else {
			_, realm, _ = strings.Cut(realm, ".")
		}
	}
	return realms
}

// checkTransited fails unless each transited realm is on the path from client to server.
func (c krb5Conf) checkTransited(transited messages.TransitedEncoding, client, server string) error {
	if transited.TRType != trtype.DOMAIN_X500_COMPRESS {
		return fmt.Errorf("their list has the unknown encoding %d", transited.TRType)
	}
	realms, err := expandTransited(string(transited.Contents), client, server)
	if err != nil {
		return err
	}
	allowed := c.realmPath(client, server)
	for _, realm := range realms {
		if !slices.Contains(allowed, realm) {
			return fmt.Errorf("%.100q is not on the path from %.100q to %s; if you trust it, add it to [capaths] in krb5.conf", realm, client, server)
		}
	}
	return nil
}

// expandTransited decodes DOMAIN-X500-COMPRESS (RFC 4120, section 3.3.3.2). The result may
// repeat realms, and include the client's and the server's.
func expandTransited(encoded, client, server string) ([]string, error) {
	fields, err := transitedFields(strings.TrimSuffix(encoded, "\x00")) // old KDCs count the terminator
	if err != nil {
		return nil, err
	}
	var realms []string
	previous, gap := client, false
	for i, field := range fields {
		if field.name == "" { // stands for all realms between its neighbours
			gap = true
			continue
		}
		realm := field.name
		if i > 0 {
			realm = field.after(previous)
		}
		if gap {
			realms = append(realms, hierarchicalPath(previous, realm)...)
		}
		realms = append(realms, realm)
		previous, gap = realm, false
	}
	if gap {
		realms = append(realms, hierarchicalPath(previous, server)...)
	}
	return realms, nil
}

// transitedField is the text between two commas, unquoted.
type transitedField struct {
	name        string
	absolute    bool // it began with a space
	trailingDot bool // that was not quoted
}

// after completes an abbreviated name with the realm before it.
func (f transitedField) after(previous string) string {
	switch {
	case f.absolute:
		return f.name
	case f.name[0] == '/':
		return previous + f.name
	case f.trailingDot:
		return f.name + previous
	}
	return f.name
}

func transitedFields(encoded string) (fields []transitedField, err error) {
	if encoded == "" {
		return nil, nil
	}
	if len(encoded) > maxTransitedBytes {
		return nil, fmt.Errorf("their list has %d bytes; the limit is %d", len(encoded), maxTransitedBytes)
	}
	var field transitedField
	quoted := false
	for i := range len(encoded) {
		switch char := encoded[i : i+1]; {
		case quoted:
			field.name += char
			field.trailingDot, quoted = false, false
		case char == `\`:
			quoted = true
		case char == ",":
			fields = append(fields, field)
			field = transitedField{}
		case char == " " && field.name == "":
			field.absolute = true
		default:
			field.name += char
			field.trailingDot = char == "."
		}
	}
	if quoted {
		return nil, errors.New("their list ends with a backslash")
	}
	return append(fields, field), nil
}
