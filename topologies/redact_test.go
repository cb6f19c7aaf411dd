package topologies_test

import (
	"testing"

	"github.com/sluicehq/sluice/topologies/internal/redact"
)

func TestURLsLoseTheirCredentialsAndNothingElse(t *testing.T) {
	for text, want := range map[string]string{
		"s3a://key:secret@bucket/x":                 "s3a://***@bucket/x",
		"path = S3N://key:12/se+cret@bucket/a@b":    "path = S3N://***@bucket/a@b",
		`s3a\://key\:se@cret@bucket/x`:              `s3a\://***@bucket/x`,
		`s3a://key:sec\`:                            "s3a://***",
		`"https://u:p@ss@host/" and s3://k:s@b`:     `"https://***@host/" and s3://***@b`,
		"webhdfs://user:pa/ss@host:9870/x":          "webhdfs://***@host:9870/x",
		"hdfs://nn:8020/user@example.org/%H:%M":     "",
		"s3a://bucket/%H:%M/a@b":                    "",
		"hdfs://[::1]:8020/a@b, abfs://data@host/x": "",
		"http://a:9200,http://b:9200/x":             "",
	} {
		if want == "" {
			want = text
		}
		if got := redact.URLs(text); got != want {
			t.Errorf("URLs(%q) = %q, want %q", text, got, want)
		}
	}
}
