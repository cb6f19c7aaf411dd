package parquet

import "io"

// StoredIDs reads a footer, and returns the field ids of the file's columns of scalars.
func StoredIDs(file io.ReaderAt, size int64) (ids []int, _ error) {
	footer, err := (&source{file: file, size: size}).readFooter()
	if err != nil {
		return nil, err
	}
	for _, element := range footer.Schema {
		if element.NumChildren.V <= 0 && element.FieldID != 0 {
			ids = append(ids, int(element.FieldID))
		}
	}
	if len(ids) == 0 {
		return nil, unsupported("a file without field ids")
	}
	return ids, nil
}
