package spooldir_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"strings"
	"testing"
)

func (sp *spool) gzipped(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write([]byte(text))
	sp.do(errors.Join(err, w.Close()))
	return b.String()
}

func TestACompressedFileIsReadAsItsLinesAndResumed(t *testing.T) {
	sp := newSpool(t, "batchSize", "1")
	long := strings.Repeat("x", 3000)
	sp.drop("app.log.1", sp.gzipped("one\n"+long+"\n")+sp.gzipped("three"))
	sp.start(false).wants("one", long, "three")
	sp.kill(1)
	sp.start(true).wants(long, "three")
	sp.names("app.log.1.COMPLETED")
}

func TestNothingOfAnArchiveOrADamagedFileIsDelivered(t *testing.T) {
	sp := newSpool(t, "inputCharset", "ISO-8859-1") // in which any bytes are valid
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	sp.do(errors.Join(w.WriteHeader(&tar.Header{Name: "log"}), w.Close()))
	whole := sp.gzipped(strings.Repeat("lost\n", 1000))
	sp.drop("a.gz", whole[:len(whole)-4])
	sp.drop("b.tgz", sp.gzipped(archive.String()))
	sp.drop("c.zip", "PK\x03\x04\n")
	sp.drop("d", "plain\n")
	sp.start(true)
	sp.names(".flumespool/aside/a.gz", ".flumespool/aside/b.tgz", ".flumespool/aside/c.zip", "d.COMPLETED")
	sp.wants("plain")
}
