package java_test

import (
	"testing"

	"github.com/sluicehq/sluice/internal/java/javalib"
)

func TestADoubleIsWrittenAsInJava(t *testing.T) {
	for v, want := range map[float64]string{0: "0.0", 1024: "1024.0", 12.5: "12.5", 0.001: "0.001", 0.00025: "2.5E-4", 9999999: "9999999.0", 1e7: "1.0E7", 20971520: "2.097152E7"} {
		if got := javalib.Double(v); got != want {
			t.Errorf("%v: %s, want %s", v, got, want)
		}
	}
}
