package escape

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
)

func expandWith(t *testing.T, pattern string, o EscapeOptions, header, value string) string {
	t.Helper()
	e := mustCompile(t, pattern, o)
	s := record.NewSlab(0)
	defer s.Release()
	s.Append(nil)
	s.SetHeader(0, header, []byte(value))
	got, err := e.Expand(nil, s, 0, time.Time{})
	if err != nil {
		return "refused"
	}
	return string(got)
}

func TestValuesInHiveFoldersAreEscapedAsHiveDoes(t *testing.T) {
	for _, c := range [][3]string{
		{"svc=%{h}", "id=7", "svc=id%3D7"},
		{"svc=%{h}/x", "../a:b 5%\né", "svc=..%2Fa%3Ab 5%25%0Aé/x"},
		{"svc=%{h}/x", "", "svc=__HIVE_DEFAULT_PARTITION__/x"},
		{"svc=%{h}-%{h}", "", "svc=-"},
		{"a=1/%{h}/b=x%{h}", "p/q", "a=1/p_q/b=xp%2Fq"},
		{"svc=%{h}", strings.Repeat("=", 100), "svc=" + strings.Repeat("%3D", 66)},
	} {
		if got := expandWith(t, c[0], EscapeOptions{Clean: true, Hive: true}, "h", c[1]); got != c[2] {
			t.Errorf("%s with %q: got %q, want %q", c[0], c[1], got, c[2])
		}
	}
	if got := expandWith(t, "svc=%{h}", EscapeOptions{Clean: true, Hive: true, AllowSlash: true}, "h", "a=/../../b"); got != "svc=a%3D/__/__/b" {
		t.Errorf("with slashes allowed: got %q", got)
	}
}

func TestATimestampInAnotherFormGivesItsOwnDay(t *testing.T) {
	for _, stamp := range []string{"1772409000000", "1772409000", "1772409000000000", "202603012350", "20260301235000", "2026-03-01T23:50:00.000000+0000"} {
		if got := expandWith(t, "%Y-%m-%d/%t", EscapeOptions{Location: time.UTC}, TimestampHeader, stamp); got != "2026-03-01/1772409000000" {
			t.Errorf("timestamp %s: got %s", stamp, got)
		}
	}
}
