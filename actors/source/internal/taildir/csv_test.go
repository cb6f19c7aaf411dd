package taildir_test

import (
	"os"
	"slices"
	"testing"
)

func parsingCSV(more ...string) []string {
	return append([]string{"interceptors", "p", "interceptors.p.type", "parse", "interceptors.p.format", "csv"}, more...)
}

// wantsUnder takes each record as its header line, " > " and its body.
func (tl *tail) wantsUnder(want ...string) {
	tl.t.Helper()
	tl.out.WaitRecords(tl.t, len(want))
	var got []string
	for _, r := range tl.out.Records() {
		got = append(got, r.Headers["csvHeader"]+" > "+r.Body)
	}
	if !slices.Equal(got, want) {
		tl.t.Fatalf("got %q, want %q", got, want)
	}
}

func TestTaildirTellsEachCSVRecordTheHeaderOfItsFile(t *testing.T) {
	tl := newTail(t, `.*\.csv`, parsingCSV()...)
	tl.write("a.csv", "a,b\n1,\"x\r\n")
	tl.start().wantsUnder("a,b > a,b")
	tl.write("b.csv", encoded(t, "UnicodeLittle", "b;a\n2;\"y\nz\"\n"))
	tl.wantsUnder("a,b > a,b", "b;a > b;a", "b;a > 2;\"y\nz\"")

	tl.restart()
	tl.write("a.csv", "3,y\"\r\n")
	tl.wantsUnder("a,b > 1,\"x\r\n3,y\"")

	tl.stop()
	tl.write("a.csv", "4,5\n")
	tl.do(os.Rename(tl.path("a.csv"), tl.path("a.csv.1")))
	tl.start().wantsUnder("a,b > 4,5")
	tl.write("a.csv", "c,a\n6,7\n")
	tl.wantsUnder("a,b > 4,5", "c,a > c,a", "c,a > 6,7")
}

func TestATruncatedCSVFileKeepsItsHeaderUnlessItGetsAnother(t *testing.T) {
	tl := newTail(t, `.*\.csv`, parsingCSV("interceptors.p.columns", "a,b")...)
	rewrite := func(text string) {
		tl.do(os.Truncate(tl.path("a.csv"), 0))
		tl.write("a.csv", text)
	}
	tl.write("a.csv", "b,a\n1,2\n")
	tl.start().wantsUnder("b,a > b,a", "b,a > 1,2")
	rewrite("3,4\n")
	tl.wantsUnder("b,a > b,a", "b,a > 1,2", "b,a > 3,4")
	tl.stop()
	rewrite("5,6\n")
	tl.start().wantsUnder("b,a > 5,6")
	tl.restart()
	tl.write("a.csv", "7,8\n")
	tl.wantsUnder("b,a > 7,8")
	rewrite("a;b;c\n")
	tl.wantsUnder("b,a > 7,8", "a;b;c > a;b;c")
}

func TestTaildirWaitsForTheRowThatTellsWhetherALineIsAHeader(t *testing.T) {
	tl := newTail(t, `.*\.(csv|log)`, parsingCSV("interceptors.p.columns", "a,b")...)
	tl.write("a.csv", "x,y\n")
	tl.write("b.log", "0,0\n")
	tl.start().wantsUnder(" > 0,0")
	tl.write("a.csv", "1,2\n")
	tl.wantsUnder(" > 0,0", "x,y > x,y", "x,y > 1,2")
}

func TestTaildirReadsOnBehindAQuoteThatStaysOpen(t *testing.T) {
	tl := newTail(t, `.*\.csv`, parsingCSV("idleTimeout", "20")...)
	tl.write("a.csv", "a,b\n1,\"x\n2,y\n")
	tl.start().wants("a,b", `1,"x`, "2,y")
}
