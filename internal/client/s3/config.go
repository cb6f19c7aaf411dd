package s3

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// Limits of S3, and the defaults within them.
const (
	MinPartSize = 5 << 20 // of every part but the last
	MaxPartSize = 5 << 30
	MaxParts    = 10_000
	MaxKeyBytes = 1024

	defaultPartSize = 16 << 20
	defaultTimeout  = 30 * time.Second
)

// Properties are Hadoop's settings, such as a hadoopconf.Conf.
type Properties interface {
	Lookup(key string) (value string, found bool)
}

// Config is how to reach one bucket.
type Config struct {
	Bucket   string
	Endpoint *url.URL // scheme and host
	Region   string   // "" asks AWS for the bucket's
	PartSize int64
	// Timeout is how long a connection may make no progress.
	Timeout time.Duration
	// Conditional says that writes carry If-None-Match.
	Conditional bool
	// ConditionalTrusted says that the store is known to enforce that: it is AWS, or the setting says so.
	ConditionalTrusted bool
	// CredentialSource says where the keys come from. It holds no secret.
	CredentialSource string
	// WrapTransport, if set, wraps the HTTP transport, as tests do to inject faults.
	WrapTransport func(http.RoundTripper) http.RoundTripper

	credentials  credentials.Provider
	lookup       minio.BucketLookupType
	encryption   encrypt.ServerSide
	storageClass string
	acl          string
	proxy        *url.URL
	caBundle     string
}

// Configure resolves the settings for the bucket of location, an s3a://, s3:// or s3n://
// URL. The URL comes first, then fs.s3a.bucket.BUCKET.*, fs.s3a.*, the AWS variables and
// the AWS profile. It opens no connection. A timeout of 0 is the default.
func Configure(location *url.URL, hadoop Properties, timeout time.Duration) (Config, error) {
	c := Config{Bucket: location.Host, Timeout: cmp.Or(max(timeout, 0), defaultTimeout)}
	if err := s3utils.CheckValidBucketName(c.Bucket); err != nil || location.Port() != "" {
		return c, errors.New("invalid bucket name: write s3a://BUCKET/PATH, and name the server in fs.s3a.endpoint or AWS_ENDPOINT_URL")
	}
	s := &settings{hadoop: hadoop, bucket: c.Bucket, user: location.User}
	s.profiles, s.err = loadProfiles(s.get("auth.profile.file"), s.get("auth.profile.name"))
	if s.err != nil {
		return c, s.err
	}
	s.readEndpoint(&c)
	c.PartSize = s.size("multipart.size", defaultPartSize)
	if c.PartSize < MinPartSize || c.PartSize > MaxPartSize {
		s.fail("multipart.size", "must be between 5M and 5G")
	}
	c.Conditional = s.bool("create.conditional.enabled", true)
	c.ConditionalTrusted = s.bool("create.conditional.enabled", c.Endpoint != nil && s3utils.IsAmazonEndpoint(*c.Endpoint))
	c.encryption, c.acl = s.encryption(), s.acl()
	c.storageClass = strings.ToUpper(s.get("create.storage.class"))
	c.proxy = s.proxy()
	s.refuseUnsupported(&c)
	c.caBundle = cmp.Or(os.Getenv("AWS_CA_BUNDLE"), s.profiles.get("ca_bundle"))
	if s.err != nil {
		return c, s.err
	}
	s.region = c.Region
	source, err := s.credentials()
	c.credentials, c.CredentialSource = source.provider, source.name
	return c, err
}

// settings reads fs.s3a.* for one bucket, and keeps the first error.
type settings struct {
	hadoop   Properties
	bucket   string
	user     *url.Userinfo
	profiles *profiles
	region   string
	err      error
}

// find returns the first of the names that is set, and its full key. A bucket's own
// setting wins under any of the names, and clears the general one if it is empty.
func (s *settings) find(names ...string) (key, value string) {
	for _, name := range names {
		key = "fs.s3a.bucket." + s.bucket + "." + name
		if value, found := s.lookup(key); found {
			return key, value
		}
	}
	for _, name := range names {
		if value, _ := s.lookup("fs.s3a." + name); value != "" {
			return "fs.s3a." + name, value
		}
	}
	return "fs.s3a." + names[0], ""
}

func (s *settings) lookup(key string) (string, bool) {
	if s.hadoop == nil {
		return "", false
	}
	value, found := s.hadoop.Lookup(key)
	return strings.TrimSpace(value), found
}

func (s *settings) get(names ...string) string {
	_, value := s.find(names...)
	return value
}

// fail never quotes the value, which may be a secret.
func (s *settings) fail(name, problem string) {
	if key, _ := s.find(name); s.err == nil {
		s.err = fmt.Errorf("%s: %s", key, problem)
	}
}

func (s *settings) bool(name string, fallback bool) bool {
	switch strings.ToLower(s.get(name)) {
	case "true":
		return true
	case "false":
		return false
	case "":
	default:
		s.fail(name, "must be true or false")
	}
	return fallback
}

var sizePattern = regexp.MustCompile(`^(\d{1,10})([kmg]?)$`)

func (s *settings) size(name string, fallback int64) int64 {
	text := strings.ToLower(s.get(name))
	m := sizePattern.FindStringSubmatch(text)
	if m == nil {
		if text != "" {
			s.fail(name, "must be a size such as 64M")
		}
		return fallback
	}
	n, _ := strconv.ParseInt(m[1], 10, 64)
	return n << map[string]int{"k": 10, "m": 20, "g": 30}[m[2]]
}

func (s *settings) readEndpoint(c *Config) {
	origin, text := s.find("endpoint")
	for _, other := range [][2]string{
		{"AWS_ENDPOINT_URL_S3", os.Getenv("AWS_ENDPOINT_URL_S3")},
		{"AWS_ENDPOINT_URL", os.Getenv("AWS_ENDPOINT_URL")},
		{"endpoint_url of the AWS profile", cmp.Or(s.profiles.serviceEndpoint(), s.profiles.get("endpoint_url"))},
	} {
		if text == "" {
			origin, text = other[0], other[1]
		}
	}
	c.Region = cmp.Or(s.get("endpoint.region"), os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), s.profiles.get("region"))
	if text == "" {
		text = "s3.amazonaws.com" // the client switches to the region's host
		if strings.HasPrefix(c.Region, "cn-") {
			text = "s3." + c.Region + ".amazonaws.com.cn"
		}
	}
	switch {
	case strings.Contains(text, "://"):
	case s.bool("connection.ssl.enabled", true):
		text = "https://" + text
	default:
		text = "http://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil || strings.Trim(u.Path, "/")+u.RawQuery != "" {
		s.err = cmp.Or(s.err, fmt.Errorf("%s: must be [http[s]://]HOST[:PORT], without a user or path", origin))
		return
	}
	c.Endpoint = &url.URL{Scheme: u.Scheme, Host: u.Host}
	c.Region = cmp.Or(c.Region, s3utils.GetRegionFromURL(*c.Endpoint))
	if c.Region == "" && !s3utils.IsAmazonEndpoint(*c.Endpoint) {
		c.Region = "us-east-1"
	}
	style := s.profiles.get("s3.addressing_style")
	if s.get("path.style.access") != "" {
		style = map[bool]string{true: "path", false: "virtual"}[s.bool("path.style.access", false)]
	}
	switch {
	case style == "path":
		c.lookup = minio.BucketLookupPath
	case style == "virtual" && !s3utils.IsValidIP(u.Hostname()) && !strings.Contains(c.Bucket, "."):
		c.lookup = minio.BucketLookupDNS
	}
}

func (s *settings) proxy() *url.URL {
	host := s.get("proxy.host")
	if host == "" {
		return nil
	}
	scheme := "http://"
	if s.bool("proxy.ssl.enabled", false) {
		scheme = "https://"
	}
	if port := s.get("proxy.port"); port != "" {
		host += ":" + port
	}
	u, err := url.Parse(scheme + host)
	if err != nil {
		s.fail("proxy.host", "must be a host name, with a number in fs.s3a.proxy.port")
		return nil
	}
	if user := s.get("proxy.username"); user != "" {
		u.User = url.UserPassword(user, s.get("proxy.password"))
	}
	return u
}

// acl translates Hadoop's name of a canned ACL into that of the header.
func (s *settings) acl() string {
	name := strings.ToLower(s.get("acl.default"))
	for _, acl := range []string{"", "private", "public-read", "public-read-write", "authenticated-read", "aws-exec-read",
		"log-delivery-write", "bucket-owner-read", "bucket-owner-full-control"} {
		if name == acl || name == strings.ReplaceAll(acl, "-", "") {
			return acl
		}
	}
	s.fail("acl.default", "must be a canned ACL, such as Private or BucketOwnerFullControl")
	return ""
}

// unsupported are the settings that change where data goes, as whom, or how it is protected,
// and that this client cannot follow. Ignoring one would send data otherwise than configured.
var unsupported = []struct {
	name     string
	harmless []string // values in lower case; of a class, the name without its package
	instead  string
}{
	{"accesspoint.arn", nil, "write the access point's alias as the bucket"},
	{"accesspoint.required", []string{"false"}, "write the access point's alias as the bucket"},
	{"access.grants.enabled", []string{"false"}, "use keys or a role with access of their own"},
	{"requester.pays.enabled", []string{"false"}, "use keys of the bucket's account"},
	{"delegation.token.binding", nil, "use keys or a role"},
	{"aws.credentials.provider.mapping", nil, "name the provider itself"},
	{"security.credential.provider.path", nil, "put the secrets in variables or in the XML"},
	{"signing-algorithm", []string{"awss3v4signertype", "aws4signertype", "aws4unsignedpayloadsignertype"}, "use an S3 store that accepts Signature Version 4"},
	{"http.signer.enabled", []string{"false"}, "use an S3 store that accepts Signature Version 4"},
	{"s3.client.factory.impl", []string{"defaults3clientfactory"}, "set fs.s3a.endpoint and the keys"},
	{"audit.execution.interceptors", nil, "use the S3 store's access log"},
	{"audit.request.handlers", nil, "use the S3 store's access log"},
	{"client.s3.custom.headers", nil, "add the headers in a proxy"},
	{"client.sts.custom.headers", nil, "add the headers in a proxy"},
	{"proxy.domain", nil, "use a proxy with basic authentication, not NTLM"},
	{"proxy.workstation", nil, "use a proxy with basic authentication, not NTLM"},
}

func (s *settings) refuseUnsupported(c *Config) {
	for _, u := range unsupported {
		value := strings.ToLower(s.get(u.name))
		if value != "" && !slices.Contains(u.harmless, value[strings.LastIndexByte(value, '.')+1:]) {
			s.fail(u.name, "is not supported; remove it, and "+u.instead)
		}
	}
	fips := s.bool("endpoint.fips", strings.EqualFold(os.Getenv("AWS_USE_FIPS_ENDPOINT"), "true"))
	if fips && c.Endpoint != nil && !strings.Contains(c.Endpoint.Host, "-fips") {
		s.fail("endpoint.fips", "this or AWS_USE_FIPS_ENDPOINT asks for a FIPS endpoint; set fs.s3a.endpoint to s3-fips.REGION.amazonaws.com")
	}
	if !s.bool("cross.region.access.enabled", true) && c.Region == "" {
		s.fail("cross.region.access.enabled", "needs fs.s3a.endpoint.region or AWS_REGION; without one the bucket's region is used")
	}
}
