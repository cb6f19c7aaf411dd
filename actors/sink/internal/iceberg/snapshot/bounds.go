package snapshot

import (
	"bytes"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
)

// withSoundBounds corrects the partition bounds that iceberg-go would write for a manifest, and with
// which readers would skip it. An empty string or binary becomes no bound, and -0 and +0 count as equal.
func withSoundBounds(t *catalog.Table, m iceberg.ManifestFile) iceberg.ManifestFile {
	summaries := m.Partitions()
	if len(summaries) == 0 {
		return m
	}
	var fields []iceberg.NestedField
	if spec := t.Spec(int(m.PartitionSpecID())); schemaFor(t, spec) != nil {
		fields = spec.PartitionType(schemaFor(t, spec)).FieldList
	}
	for i, s := range summaries {
		isFloat := i < len(fields) && (fields[i].Type.Equals(iceberg.PrimitiveTypes.Float32) || fields[i].Type.Equals(iceberg.PrimitiveTypes.Float64))
		correctBound(s.LowerBound, isFloat, signBit)
		correctBound(s.UpperBound, isFloat, 0)
	}
	return iceberg.NewManifestFile(m.Version(), m.FilePath(), m.Length(), m.PartitionSpecID(), m.SnapshotID()).
		Content(m.ManifestContent()).SequenceNum(m.SequenceNum(), m.MinSequenceNum()).KeyMetadata(m.KeyMetadata()).
		AddedFiles(m.AddedDataFiles()).ExistingFiles(m.ExistingDataFiles()).DeletedFiles(m.DeletedDataFiles()).
		AddedRows(m.AddedRows()).ExistingRows(m.ExistingRows()).DeletedRows(m.DeletedRows()).
		Partitions(summaries).Build()
}

// signBit is in the last byte of a floating-point bound.
const signBit = 0x80

// correctBound gives a zero this sign. bound may be nil.
func correctBound(bound *[]byte, isFloat bool, sign byte) {
	switch {
	case bound == nil:
	case len(*bound) == 0:
		*bound = []byte{} // the Avro encoder takes a nil slice for null
	case isFloat:
		if last := len(*bound) - 1; (*bound)[last]&^signBit == 0 && bytes.Count((*bound)[:last], []byte{0}) == last {
			(*bound)[last] = sign
		}
	}
}
