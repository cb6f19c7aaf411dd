package kindtest_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/sluicehq/sluice/actors/internal/thriftsasl"
	"github.com/sluicehq/sluice/actors/source/internal/kindtest"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/internal/flumerpc/thriftrpc"
)

// apReqPrefix is the OID of Kerberos and the type of its first token (RFC 4121, section 4.1).
const apReqPrefix = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01\x00"

// gssapiClient answers the server's offer with an authorization id.
type gssapiClient struct {
	key     types.EncryptionKey
	authzID string
}

func (c gssapiClient) Step([]byte) (reply []byte, done bool, err error) {
	token, err := gssapi.NewInitiatorWrapToken([]byte("\x01\x00\x00\x00"+c.authzID), c.key)
	if err != nil {
		return nil, false, err
	}
	reply, err = token.Marshal()
	return reply, true, err
}

func TestAThriftClientCannotActAsAnotherPrincipal(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const enctype = etypeID.AES128_CTS_HMAC_SHA1_96
	keys, path, now := keytab.New(), t.TempDir()+"/keytab", time.Now().UTC()
	check(keys.AddEntry("flume/localhost", "R", "test-only", now, 1, enctype))
	encoded, err := keys.Marshal()
	check(err)
	check(os.WriteFile(path, encoded, 0o600))
	t.Setenv("KRB5_CONFIG", os.DevNull)
	src, _ := kindtest.Running(t, builtIn.New, "thrift", new(sourcetest.Out), "kerberos", "true", "agent-principal", "flume/localhost@R", "agent-keytab", path)

	alice, _ := types.ParseSPNString("alice")
	service, _ := types.ParseSPNString("flume/localhost")
	ticket, key, err := messages.NewTicket(alice, "R", service, "R", types.NewKrbFlags(), keys, enctype, 1, now, now, now.Add(time.Hour), now)
	check(err)
	for id, admitted := range map[string]bool{"": true, "alice@R": true, "admin@R": false} {
		auth, err := types.NewAuthenticator("R", alice)
		check(err)
		auth.Cksum = types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: make([]byte, 24)}
		request, err := messages.NewAPReq(ticket, key, auth)
		check(err)
		token, err := request.Marshal()
		check(err)

		conn := kindtest.Dial(t, src)
		err = thriftsasl.Open(conn, gssapiClient{key, id}, asn1tools.AddASNAppTag(append([]byte(apReqPrefix), token...), 0))
		if (err == nil) != admitted || err != nil && !strings.Contains(err.Error(), "refused the login") {
			t.Errorf("login as %q: %v, want success: %t", id, err, admitted)
		}
		if _, err := thriftCall(thriftrpc.NewClient(conn, true), "event"); (err == nil) != admitted {
			t.Errorf("call as %q: %v, want success: %t", id, err, admitted)
		}
	}
}
