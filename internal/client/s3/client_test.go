package s3

import (
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/client/s3/s3test"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

var serverKeys = setup{"AWS_ACCESS_KEY_ID": s3test.AccessKey, "AWS_SECRET_ACCESS_KEY": s3test.SecretKey}

// loopbackOnly keeps a wrong default from reaching a cloud.
type loopbackOnly struct {
	t    *testing.T
	next http.RoundTripper
}

func (l loopbackOnly) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Hostname() != "127.0.0.1" {
		l.t.Errorf("a request was about to go to %s", r.URL.Host)
		return nil, errors.New("not on loopback")
	}
	return l.next.RoundTrip(r)
}

func (s setup) client(t *testing.T, endpoint string) *Client {
	t.Helper()
	config, err := s.configure(t, endpoint)
	must(t, err)
	config.WrapTransport = func(next http.RoundTripper) http.RoundTripper { return loopbackOnly{t, next} }
	c, err := New(config)
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func body(text string) *io.SectionReader {
	return io.NewSectionReader(strings.NewReader(text), 0, int64(len(text)))
}

func realClient(t *testing.T, more ...string) *Client {
	tier.Full(t)
	peer := peers.StartS3(t)
	return setup{"AWS_ACCESS_KEY_ID": peer.AccessKey, "AWS_SECRET_ACCESS_KEY": peer.SecretKey}.with(more...).client(t, peer.Endpoint)
}

func TestListReadRenameDelete(t *testing.T) {
	t.Run("fake", func(t *testing.T) { browse(t, serverKeys.client(t, s3test.Start(t).URL)) })
	t.Run("SeaweedFS", func(t *testing.T) { browse(t, realClient(t)) })
}

func browse(t *testing.T, c *Client) {
	ctx, dir := t.Context(), rand.Text()+"/"
	listing := func(below string) (text string) {
		must(t, c.List(ctx, dir+below, func(o Object) error {
			text += fmt.Sprintf("%s:%d ", strings.TrimPrefix(o.Key, dir), o.Size)
			return nil
		}))
		return text
	}
	must(t, c.Put(ctx, dir+"a b+ü", "me", body("0123456789")))
	must(t, c.Put(ctx, dir+"sub/c", "", body("c")))
	if err := c.Put(ctx, dir+"sub/c", "", body("other")); !errors.Is(err, fs.ErrExist) {
		t.Errorf("a second Put = %v", err)
	}
	if flat, deep := listing(""), listing("sub/"); flat != "a b+ü:10 sub/:0 " || deep != "sub/c:1 " {
		t.Errorf("listed %q and %q", flat, deep)
	}
	object, err := c.Stat(ctx, dir+"a b+ü")
	if err != nil || object.Owner != "me" {
		t.Errorf("Stat = %+v, %v", object, err)
	}
	for offset, want := range map[int64]string{0: "0123456789", 7: "789", 10: ""} {
		r, err := c.Open(ctx, object.Key, object.ETag, offset)
		must(t, err)
		got, err := io.ReadAll(r)
		if must(t, errors.Join(err, r.Close())); string(got) != want {
			t.Errorf("from %d: read %q, want %q", offset, got, want)
		}
	}
	if _, err := c.Open(ctx, object.Key, "0123", 0); !errors.Is(err, fs.ErrExist) {
		t.Errorf("Open with another ETag = %v", err)
	}
	if err := c.Rename(ctx, object.Key, dir+"sub/c"); !errors.Is(err, fs.ErrExist) {
		t.Errorf("Rename onto an object = %v", err)
	}
	must(t, c.Rename(ctx, object.Key, dir+"done"))
	must(t, c.Delete(ctx, dir+"sub/c"))
	if _, err := c.Open(ctx, object.Key, "", 0); !errors.Is(err, fs.ErrNotExist) || !strings.HasPrefix(listing(""), "done:10 ") || listing("sub/") != "" {
		t.Errorf("Open after Rename = %v; listed %q", err, listing(""))
	}
}

func TestRenameIsFinishedByRepeatingIt(t *testing.T) {
	server := s3test.Start(t)
	c := serverKeys.client(t, server.URL)
	server.Put("from", []byte("data"))
	server.SetFault(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method == http.MethodDelete {
			s3test.Refuse(w, http.StatusForbidden, "AccessDenied")
			return
		}
		next.ServeHTTP(w, r)
	})
	if err := c.Rename(t.Context(), "from", "to"); !errors.Is(err, fs.ErrPermission) {
		t.Fatalf("Rename = %v", err)
	}
	server.SetFault(nil)
	must(t, c.Rename(t.Context(), "from", "to"))
	if got := fmt.Sprintf("%s", server.Objects("")); got != "map[to:data]" {
		t.Errorf("objects: %s", got)
	}
}

func TestALargeObjectIsRenamedInParts(t *testing.T) {
	c, key := realClient(t), rand.Text()
	must(t, c.Put(t.Context(), key, "", body(strings.Repeat("x", copyPartSize+1))))
	must(t, c.Rename(t.Context(), key, key+".done"))
	if o, err := c.Stat(t.Context(), key+".done"); err != nil || o.Size != copyPartSize+1 {
		t.Errorf("Stat = %+v, %v", o, err)
	}
	must(t, c.Delete(t.Context(), key+".done"))
}

func TestSeaweedFSKeepsAnObjectUnderACustomerKey(t *testing.T) {
	c, key := realClient(t, "fs.s3a.encryption.algorithm", "SSE-C", "fs.s3a.encryption.key", strings.Repeat("A", 43)+"="), rand.Text()
	must(t, c.Put(t.Context(), key, "me", body("data")))
	if o, err := c.Stat(t.Context(), key); err != nil || o.Owner != "me" {
		t.Errorf("Stat = %+v, %v", o, err)
	}
	c.encryption = nil
	if r, err := c.Open(t.Context(), key, "", 0); err == nil {
		t.Errorf("it can be read without the key (close: %v)", r.Close())
	}
}

func TestSettingsReachBothKindsOfUpload(t *testing.T) {
	for want, s := range map[string]setup{
		"X-Amz-Server-Side-Encryption: AES256":                    {"fs.s3a.server-side-encryption-algorithm": "AES256"},
		"X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id: arn:key":    {"fs.s3a.encryption.algorithm": "SSE-KMS", "fs.s3a.bucket.lake.encryption.key": "arn:key"},
		"X-Amz-Server-Side-Encryption-Customer-Algorithm: AES256": {"fs.s3a.encryption.algorithm": "SSE-C", "fs.s3a.encryption.key": strings.Repeat("A", 43) + "="},
		"X-Amz-Storage-Class: INTELLIGENT_TIERING":                {"fs.s3a.create.storage.class": "intelligent_tiering"},
		"X-Amz-Acl: bucket-owner-full-control":                    {"fs.s3a.acl.default": "BucketOwnerFullControl"},
		"X-Amz-Security-Token: token":                             {"AWS_SESSION_TOKEN": "token"},
		"X-Amz-Server-Side-Encryption-Context: eyJhIjoiYiJ9":      {"fs.s3a.encryption.algorithm": "SSE-KMS", "fs.s3a.encryption.context": "a = b"},
		"If-None-Match: ": {"fs.s3a.create.conditional.enabled": "false"},
	} {
		server := s3test.Start(t)
		c := s.with("AWS_ACCESS_KEY_ID", s3test.AccessKey, "AWS_SECRET_ACCESS_KEY", "s").client(t, server.URL)
		must(t, c.Put(t.Context(), "put", "", body("x")))
		u, err := c.CreateUpload(t.Context(), "parts", "")
		must(t, err)
		part, err := c.UploadPart(t.Context(), u, 1, body("x"))
		must(t, err)
		must(t, c.Complete(t.Context(), u, []Part{part}))
		name, value, _ := strings.Cut(want, ": ")
		for _, key := range []string{"put", "parts"} {
			if got := server.Header(key).Get(name); got != value {
				t.Errorf("%s: %s is %q, want %q", key, name, got, value)
			}
		}
	}
}

func TestTLSTrustsTheCABundle(t *testing.T) {
	tier.Medium(t)
	server := httptest.NewTLSServer(s3test.Start(t))
	defer server.Close()
	bundle := filepath.Join(t.TempDir(), "ca.pem")
	must(t, os.WriteFile(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	must(t, serverKeys.with("AWS_CA_BUNDLE", bundle).client(t, server.URL).Ping(t.Context(), ""))
	if err := serverKeys.client(t, server.URL).Ping(t.Context(), ""); err == nil || !strings.Contains(err.Error(), "AWS_CA_BUNDLE") {
		t.Errorf("Ping without the bundle = %v", err)
	}
}

// roleServer plays STS and the credential services of ECS and EC2.
func roleServer(t *testing.T) string {
	expiry := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := ""
		switch action := r.FormValue("Action"); {
		case action == "AssumeRole" && strings.Contains(r.Header.Get("Authorization"), "Credential=parent/"), r.FormValue("WebIdentityToken") == "jwt":
			answer = fmt.Sprintf(`<%[1]sResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><%[1]sResult><Credentials><AccessKeyId>%s</AccessKeyId>`+
				`<SecretAccessKey>s</SecretAccessKey><SessionToken>%s</SessionToken><Expiration>%s</Expiration></Credentials></%[1]sResult></%[1]sResponse>`,
				action, s3test.AccessKey, r.FormValue("RoleArn"), expiry)
		case r.URL.Path == "/latest/api/token", strings.HasSuffix(r.URL.Path, "/security-credentials/"):
			answer = "instance"
		case path.Base(r.URL.Path) == "instance", r.URL.Path == "/container":
			answer = fmt.Sprintf(`{"Code":"Success","AccessKeyId":%q,"SecretAccessKey":"s","Token":%q,"Expiration":%q}`, s3test.AccessKey, path.Base(r.URL.Path), expiry)
		default:
			w.WriteHeader(http.StatusForbidden)
		}
		_, _ = io.WriteString(w, answer)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestRolesThatAreNamedSupplyTheKeys(t *testing.T) {
	roles, token := roleServer(t), filepath.Join(t.TempDir(), "token")
	must(t, os.WriteFile(token, []byte("jwt\n"), 0o600))
	for want, s := range map[string]setup{
		"instance":    {"fs.s3a.aws.credentials.provider": "org.apache.hadoop.fs.s3a.auth.IAMInstanceCredentialsProvider", "AWS_EC2_METADATA_SERVICE_ENDPOINT": roles},
		"container":   {"AWS_CONTAINER_CREDENTIALS_FULL_URI": roles + "/container"},
		"arn:web":     {"AWS_WEB_IDENTITY_TOKEN_FILE": token, "AWS_ROLE_ARN": "arn:web"},
		"arn:profile": {"config": "[default]\nrole_arn = arn:profile\nsource_profile = p\n", "credentials": "[p]\naws_access_key_id = parent\naws_secret_access_key = s\n"},
		"arn:hadoop":  {"fs.s3a.aws.credentials.provider": "AssumedRoleCredentialProvider", "fs.s3a.assumed.role.arn": "arn:hadoop", "fs.s3a.access.key": "parent", "fs.s3a.secret.key": "s"},
	} {
		server := s3test.Start(t)
		must(t, s.with("AWS_ENDPOINT_URL_STS", roles).client(t, server.URL).Put(t.Context(), "k", "", body("x")))
		if got := server.Header("k").Get("X-Amz-Security-Token"); got != want {
			t.Errorf("the session token is %q, want %q", got, want)
		}
	}
	err := setup{"AWS_CONTAINER_CREDENTIALS_FULL_URI": roles + "/gone"}.client(t, s3test.Start(t).URL).Ping(t.Context(), "")
	if err == nil || !strings.Contains(err.Error(), "get credentials from AWS_CONTAINER_CREDENTIALS_FULL_URI") {
		t.Errorf("Ping with a refusing credential service = %v", err)
	}
}

func TestACRCIsTrustedOnlyWhereTheStoreVerifiesIt(t *testing.T) {
	want := func(t *testing.T, c *Client, want bool) {
		t.Helper()
		if got, err := c.VerifiesCRC(t.Context(), "probe"); got != want || err != nil {
			t.Errorf("VerifiesCRC = %v, %v; want %v", got, err, want)
		}
		if _, err := c.Stat(t.Context(), "probe"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the probe is left: %v", err)
		}
	}
	t.Run("ignored", func(t *testing.T) { want(t, serverKeys.client(t, s3test.Start(t).URL), false) })
	t.Run("refused", func(t *testing.T) {
		server := s3test.Start(t)
		server.SetFault(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if r.Header.Get("X-Amz-Trailer") != "" {
				s3test.Refuse(w, http.StatusBadRequest, "InvalidDigest")
				return
			}
			next.ServeHTTP(w, r)
		})
		want(t, serverKeys.client(t, server.URL), false)
	})
	t.Run("SeaweedFS", func(t *testing.T) { want(t, realClient(t), true) })
}
