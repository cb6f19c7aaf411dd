package site

import (
	"encoding/binary"
	"fmt"
	"maps"

	"github.com/sluicehq/sluice/internal/testing/parquettest"
)

// tableColumns has the type and the field id of each column in the files of the typed lake so far.
type tableColumns map[string][2]int

// read returns the numbers of one more file, whose columns must agree with those of the others.
// versions are those of the records, by number.
func (t tableColumns) read(columns map[string]*parquettest.Column, versions []int) (numbers []int64, _ error) {
	for name, column := range columns {
		is := [2]int{column.Type, column.FieldID}
		if was, known := t[name]; known && was != is {
			return nil, fmt.Errorf("column %s has the type and field id %v, and %v in another file", name, is, was)
		}
		t[name] = is
	}
	for row, value := range columns["number"].Strings() {
		number, got := int64(binary.LittleEndian.Uint64([]byte(value))), valuesOf(columns, row)
		if want := typedRow(number, versions[number]); !maps.Equal(got, want) {
			return nil, fmt.Errorf("row %d is %q, want %q", number, got, want)
		}
		numbers = append(numbers, number)
	}
	return numbers, nil
}

// valuesOf returns those of a row that are not null.
func valuesOf(columns map[string]*parquettest.Column, row int) map[string]string {
	values := map[string]string{}
	for name, column := range columns {
		if value := column.Entries[row].Value; value != "" {
			values[name] = value
		}
	}
	return values
}

// typedRow has the values of a record that are not null, in their plain encoding.
func typedRow(number int64, version int) map[string]string {
	value := string(binary.LittleEndian.AppendUint64(nil, uint64(number)))
	row := map[string]string{"number": value, "name0": value}
	for i := range version {
		row[fmt.Sprint("added", i)] = value
	}
	if version > 0 && number%2 == 1 {
		row["_unknown"] = fmt.Sprintf(`{"choice":"%d"}`, number)
	} else {
		row["choice"] = value
	}
	return row
}
