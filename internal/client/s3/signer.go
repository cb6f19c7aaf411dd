package s3

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/http"
	"net/url"

	"github.com/minio/minio-go/v7/pkg/signer"
)

// Signer signs requests to another AWS service with the keys that S3 would get. It is safe for concurrent use.
type Signer struct {
	client          *Client // only fetches keys
	service, region string
}

// NewSigner opens no connection. An empty region is the configured one.
func NewSigner(service, region string, hadoop Properties) (*Signer, error) {
	cfg, err := Configure(&url.URL{Host: "sluice-signer"}, hadoop, 0) // a bucket without settings of its own
	if err != nil {
		return nil, err
	}
	region = cmp.Or(region, cfg.Region)
	if region == "" {
		return nil, errors.New("no AWS region is configured; set AWS_REGION")
	}
	client, err := New(cfg)
	return &Signer{client, service, region}, err
}

// Sign adds the headers of Signature Version 4 to a request that has all its others.
func (s *Signer) Sign(r *http.Request, body []byte) error {
	keys, err := s.client.keys.GetWithContext(s.client.core.CredContext())
	if err != nil {
		return err
	}
	sum := sha256.Sum256(body)
	r.Header.Set("X-Amz-Content-Sha256", hex.EncodeToString(sum[:]))
	// Every service but S3 escapes the escaped path again.
	escaped := r.Clone(r.Context())
	escaped.URL.Path = r.URL.EscapedPath()
	r.Header = signer.SignV4WithServiceType(*escaped, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, s.region, s.service).Header
	return nil
}

// Close closes the idle connections.
func (s *Signer) Close() { s.client.Close() }
