package s3

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/client/s3/s3test"
)

// setup is one configuration: Hadoop's keys begin with "fs.", the AWS files are "config"
// and "credentials", "url" is the location, and the rest are variables.
type setup map[string]string

func (s setup) Lookup(key string) (string, bool) {
	value, found := s[key]
	return value, found
}

// configure opens no connection, so endpoint may be empty.
func (s setup) configure(t *testing.T, endpoint string) (Config, error) {
	t.Helper()
	s3test.Isolate(t, endpoint)
	location, dir := "s3a://lake", filepath.Join(os.Getenv("HOME"), ".aws")
	for key, value := range s {
		switch {
		case key == "url":
			location = value
		case key == "config" || key == "credentials":
			if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, key), []byte(value), 0o600)); err != nil {
				t.Fatal(err)
			}
		case !strings.HasPrefix(key, "fs."):
			t.Setenv(key, value)
		}
	}
	u, err := url.Parse(location)
	if err != nil {
		t.Fatal(err)
	}
	return Configure(u, s, 0)
}

func (s setup) with(pairs ...string) setup {
	more := setup{}
	maps.Copy(more, s)
	for i := 0; i < len(pairs); i += 2 {
		more[pairs[i]] = pairs[i+1]
	}
	return more
}

var envKeys = setup{"AWS_ACCESS_KEY_ID": "env", "AWS_SECRET_ACCESS_KEY": "hush", "AWS_SESSION_TOKEN": "t"}

func TestEndpointRegionAndPartSize(t *testing.T) {
	const profile = "[profile p]\nregion = eu-north-1\nservices = own\ns3 =\n  addressing_style = path\n[services own]\ns3 =\n  endpoint_url = https://own.example\n"
	for want, s := range map[string]setup{
		"https://s3.amazonaws.com  auto 16":                         {},
		"https://s3.amazonaws.com eu-west-1 auto 16":                {"AWS_REGION": "eu-west-1", "AWS_DEFAULT_REGION": "other"},
		"https://s3.eu-west-2.amazonaws.com eu-west-2 auto 64":      {"fs.s3a.endpoint": "s3.eu-west-2.amazonaws.com", "fs.s3a.multipart.size": "64M"},
		"http://store.example:9000 us-east-1 path 16":               {"fs.s3a.endpoint": "store.example:9000", "fs.s3a.connection.ssl.enabled": "false", "fs.s3a.path.style.access": "true"},
		"https://mine.example r2 virtual 5":                         {"fs.s3a.endpoint": "all.example", "fs.s3a.bucket.lake.endpoint": "mine.example", "fs.s3a.bucket.other.endpoint.region": "r1", "fs.s3a.endpoint.region": "r2", "fs.s3a.path.style.access": "false", "fs.s3a.multipart.size": "5242880", "AWS_ENDPOINT_URL": "env.example"},
		"http://s3.example us-east-1 auto 16":                       {"AWS_ENDPOINT_URL": "http://all.example", "AWS_ENDPOINT_URL_S3": "http://s3.example/"},
		"https://own.example eu-north-1 path 16":                    {"AWS_PROFILE": "p", "config": profile},
		"https://s3.cn-north-1.amazonaws.com.cn cn-north-1 auto 16": {"AWS_REGION": "cn-north-1", "fs.s3a.endpoint": "all.example", "fs.s3a.bucket.lake.endpoint": ""},
	} {
		c, err := s.with("AWS_ACCESS_KEY_ID", "k", "AWS_SECRET_ACCESS_KEY", "s").configure(t, "")
		if got := fmt.Sprintf("%s %s %s %d", c.Endpoint, c.Region, []string{"auto", "virtual", "path"}[c.lookup], c.PartSize>>20); err != nil || got != want {
			t.Errorf("%v: got %q, %v; want %q", s, got, err, want)
		}
	}
}

func TestTheFirstConfiguredKeysAreUsed(t *testing.T) {
	files := setup{
		"credentials": "# keys\n[default]\naws_access_key_id = file\naws_secret_access_key = s\n\n[p]\r\nAWS_ACCESS_KEY_ID=named\r\naws_secret_access_key=s\r\naws_session_token=a=b\r\n",
		"config":      "[profile c]\naws_access_key_id = config\naws_secret_access_key = s\n",
	}
	env := files.with("AWS_ACCESS_KEY_ID", "env", "AWS_SECRET_ACCESS_KEY", "s", "AWS_SESSION_TOKEN", "t")
	hadoop := env.with("fs.s3a.access.key", "hadoop", "fs.s3a.secret.key", "s", "fs.s3a.session.token", "h")
	for want, s := range map[string]setup{
		"file ":      files,
		"named a=b":  files.with("AWS_PROFILE", "p"),
		"config ":    hadoop.with("fs.s3a.aws.credentials.provider", "com.amazonaws.auth.ContainerCredentialsProvider,\n com.amazonaws.auth.profile.ProfileCredentialsProvider", "fs.s3a.auth.profile.name", "c"),
		"homeless t": env.with("AWS_ACCESS_KEY_ID", "homeless", "AWS_CONFIG_FILE", os.DevNull+"/config"),
		"env t":      env,
		"old ":       env.with("fs.s3n.awsAccessKeyId", "old", "fs.s3n.awsSecretAccessKey", "s"),
		"hadoop h":   hadoop,
		"bucket h":   hadoop.with("fs.s3a.bucket.lake.access.key", "bucket"),
		"url ":       hadoop.with("url", "s3n://url:s@lake"),
	} {
		c, err := s.configure(t, "")
		if err != nil {
			t.Fatalf("%s: %v", want, err)
		}
		keys, err := c.credentials.RetrieveWithCredContext(nil)
		if got := keys.AccessKeyID + " " + keys.SessionToken; err != nil || got != want || keys.SecretAccessKey != "s" {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}

func TestBadSettingsNameTheirPlaceAndNoSecret(t *testing.T) {
	for want, s := range map[string]setup{
		"no S3 credentials found; set":               {},
		"by the providers in fs.s3a.aws":             {"fs.s3a.aws.credentials.provider": "com.amazonaws.auth.DefaultAWSCredentialsProviderChain"},
		"found by the providers":                     {"fs.s3a.aws.credentials.provider": "InstanceProfileCredentialsProvider", "AWS_EC2_METADATA_DISABLED": "true"},
		`provider "com.acme.Vault" is not`:           envKeys.with("fs.s3a.aws.credentials.provider", "com.acme.Vault"),
		"fs.s3a.access.key are incomplete":           envKeys.with("fs.s3a.secret.key", "hush"),
		"from the URL are incomplete":                envKeys.with("url", "s3a://hush@lake"),
		"invalid bucket name":                        envKeys.with("url", "s3a://store:9000"),
		"fs.s3a.bucket.lake.multipart.size":          envKeys.with("fs.s3a.bucket.lake.multipart.size", "1M"),
		"must be a size":                             envKeys.with("fs.s3a.multipart.size", "big"),
		"path.style.access: must be true":            envKeys.with("fs.s3a.path.style.access", "yes"),
		"AWS_ENDPOINT_URL: must be":                  envKeys.with("AWS_ENDPOINT_URL", "https://user:hush@store.example"),
		"client-side encryption is not":              envKeys.with("fs.s3a.encryption.algorithm", "CSE-KMS"),
		"SSE-C needs 32 bytes":                       envKeys.with("fs.s3a.encryption.algorithm", "SSE-C", "fs.s3a.encryption.key", "hush"),
		`AWS profile "typo" is in neither`:           envKeys.with("AWS_PROFILE", "typo"),
		"credentials:2: expected":                    {"credentials": "[default]\nhush\n"},
		"credential_process or SSO":                  {"config": "[default]\ncredential_process = get hush\n"},
		"leads through more than 5":                  {"config": "[default]\nrole_arn = r\nsource_profile = b\n[profile b]\nrole_arn = r\nsource_profile = default\n"},
		"fs.s3a.bucket.lake.accesspoint.arn: is not": envKeys.with("fs.s3a.bucket.lake.accesspoint.arn", "arn:hush"),
		"fs.s3a.signing-algorithm: is not":           envKeys.with("fs.s3a.signing-algorithm", "S3SignerType", "fs.s3a.accesspoint.required", "false"),
		"credential.provider.path: is not":           envKeys.with("fs.s3a.security.credential.provider.path", "jceks://file/hush"),
		"asks for a FIPS endpoint":                   envKeys.with("fs.s3a.endpoint.fips", "true", "fs.s3a.s3.client.factory.impl", "org.apache.hadoop.fs.s3a.DefaultS3ClientFactory"),
		"must be NAME=VALUE pairs":                   envKeys.with("fs.s3a.encryption.algorithm", "SSE-KMS", "fs.s3a.encryption.context", "hush"),
		"needs fs.s3a.assumed.role.arn":              envKeys.with("fs.s3a.aws.credentials.provider", "AssumedRoleCredentialProvider"),
	} {
		if _, err := s.configure(t, ""); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func FuzzProfiles(f *testing.F) {
	f.Add("[profile a]\ns3 =\n  k = v\n[default\n=\n")
	path := filepath.Join(f.TempDir(), "config")
	f.Fuzz(func(t *testing.T, text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := (profiles{config: path}).reload(); err != nil && !strings.HasSuffix(err.Error(), "expected [PROFILE] or KEY = VALUE") {
			t.Errorf("unexpected error %v", err)
		}
	})
}
