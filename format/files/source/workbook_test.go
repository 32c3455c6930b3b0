package source

import (
	"archive/zip"
	"io"
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/xuri/excelize/v2"
)

// workbookOf returns a workbook whose first sheet has rows from a cell on. edit may be nil.
func workbookOf(t *testing.T, column, row int, rows [][]any, edit func(*excelize.File) error) string {
	t.Helper()
	book := excelize.NewFile()
	defer book.Close()
	if edit != nil {
		if err := edit(book); err != nil {
			t.Fatal(err)
		}
	}
	for i, cells := range rows {
		first, _ := excelize.CoordinatesToCellName(column, row+i)
		if err := book.SetSheetRow("Sheet1", first, &cells); err != nil {
			t.Fatal(err)
		}
	}
	out, err := book.WriteToBuffer()
	if err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestWorkbooks(t *testing.T) {
	day := time.Date(2024, 3, 5, 0, 0, 0, 0, time.UTC)
	rows := [][]any{
		{"code", "day", "at", "price", "ok", "n"},
		{"007", day, day.Add(8*time.Hour + 250*time.Millisecond), 1234.5, true, 1234567890123456},
		{"a,\"b\"", day, day, 0.1, false},
	}
	const want = "code VARCHAR|day DATE|at TIMESTAMP|price DECIMAL(18,3)|ok BOOLEAN|n BIGINT / " +
		"007|2024-03-05|2024-03-05T08:00:00.25|1234.5|true|1234567890123456 / " +
		`a,"b"|2024-03-05|2024-03-05T00:00:00|0.1|false|∅`

	in1904 := func(book *excelize.File) error {
		return book.SetWorkbookProps(&excelize.WorkbookPropsOptions{Date1904: new(true)})
	}
	formatted := func(book *excelize.File) error {
		style, err := book.NewStyle(&excelize.Style{CustomNumFmt: new(`[Red]#,##0 "days"`)})
		if err != nil {
			return err
		}
		return book.SetColStyle("Sheet1", "D", style)
	}
	withNotes := func(book *excelize.File) error {
		if _, err := book.NewSheet("Notes"); err != nil {
			return err
		}
		return book.SetSheetCol("Notes", "A1", &[]any{"n", 1})
	}
	titled := append([][]any{{"Sales"}, nil}, rows...)
	checkCases(t, "x.xlsx", []loadCase{
		{text: workbookOf(t, 1, 1, rows, nil), want: want},
		{text: workbookOf(t, 1, 1, rows, in1904), want: want},
		{text: workbookOf(t, 1, 1, rows, formatted), want: want},
		{text: workbookOf(t, 2, 3, titled, nil), want: want, warning: "from line 3"},
		{text: workbookOf(t, 1, 1, rows, withNotes), want: want, warning: "--sheet chooses"},
		{text: workbookOf(t, 1, 1, rows, withNotes), opts: Options{Sheet: "notes"}, want: "n BIGINT / 1"},
		{text: workbookOf(t, 1, 1, rows, nil), opts: Options{Sheet: "Notes"}, want: `error: one of ["Sheet1"]`},
		{text: workbookOf(t, 1, 1, rows, nil), opts: Options{Memory: 1 << 16}, want: "error: has more than"},
		{text: zipOf(t, workbookOf(t, 1, 1, rows, nil), "a.xlsx"), want: want},
	})
}

func TestNumbersInTextCells(t *testing.T) {
	column := func(cells ...any) string {
		rows := [][]any{{"v"}}
		for _, cell := range cells {
			rows = append(rows, []any{cell})
		}
		return workbookOf(t, 1, 1, rows, nil)
	}
	withCommas := Options{DecimalSeparator: ','}
	checkCases(t, "x.xlsx", []loadCase{
		{text: column("2,50", 1.125, "1.234,5"), want: "v DECIMAL(18,3) / 2.5 / 1.125 / 1234.5"},
		{text: column("2,50", "1.500"), want: "v DECIMAL(18,3) / 2.5 / 1500"},
		{text: column("1,234.5", "1,500"), want: "v DECIMAL(18,3) / 1234.5 / 1500"},
		{text: column("1,500", 0.5), want: "v VARCHAR / 1,500 / 0.5", warning: "--decimal-separator"},
		{text: column("1.500"), want: "v VARCHAR / 1.500", warning: "--decimal-separator"},
		{text: column("1.500", "1,500", 0.5), opts: withCommas, want: "v DECIMAL(18,3) / 1500 / 1.5 / 0.5"},
	})
}

func TestDamagedWorkbooks(t *testing.T) {
	edited := func(old, new string) string {
		book := workbookOf(t, 1, 1, [][]any{{"a", "b"}, {1, 2}, {3, 4}}, nil)
		parts, _ := zip.NewReader(strings.NewReader(book), int64(len(book)))
		var out strings.Builder
		z := zip.NewWriter(&out)
		for _, part := range parts.File {
			text, _ := fs.ReadFile(parts, part.Name)
			w, _ := z.CreateHeader(&zip.FileHeader{Name: part.Name})
			io.WriteString(w, strings.Replace(string(text), old, new, 1))
		}
		z.Close()
		return out.String()
	}
	checkCases(t, "x.xlsx", []loadCase{
		{text: edited("<v>2</v>", "<v>2&</v>"), want: "error: sheet1.xml: cannot be read"},
		{text: strings.Replace(edited("", ""), "<v>2</v>", "<v>7</v>", 1), want: "error: checksum"},
		{text: edited("<v>2</v>", "<f>1+1</f><v></v>"), want: "a BIGINT|b BIGINT / 1|∅ / 3|4", warning: "1 formula"},
		{text: edited("<v>2</v>", "<f>1+1</f><v>2</v>"), want: "a BIGINT|b BIGINT / 1|2 / 3|4"},
		{text: edited("<v>2</v>", "<v>2</v><extLst><ext><v>9</v></ext></extLst>"), want: "error: has an extension"},
	})
}
