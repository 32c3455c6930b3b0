package source

import (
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
