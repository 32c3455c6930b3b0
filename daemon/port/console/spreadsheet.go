package console

import (
	"archive/zip"
	"bufio"
	"encoding/xml"
	"fmt"
	"io"
	"iter"
	"regexp"
	"strings"
	"time"
	"unicode/utf16"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// The download for spreadsheets is a workbook in Office Open XML (ECMA-376), because its cells have types. In CSV, a
// spreadsheet runs the text =1+1 as a formula, and reads 007 as a number.

// Limits of Excel.
const (
	maxSheetRows  = 1 << 20 // with the header
	maxCellLength = 32_767  // in units of UTF-16
	maxDigits     = 15
)

const (
	sheetNamespace   = "http://schemas.openxmlformats.org/spreadsheetml/2006/main"
	packageNamespace = "http://schemas.openxmlformats.org/package/2006/"
	linkNamespace    = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"
	sheetMediaType   = "application/vnd.openxmlformats-officedocument.spreadsheetml."
)

// The indexes of the cell formats in workbookStyles.
const (
	dateStyle      = 1
	timestampStyle = 2
)

const workbookStyles = `<styleSheet xmlns="` + sheetNamespace + `"><numFmts count="2">
<numFmt numFmtId="164" formatCode="yyyy-mm-dd"/><numFmt numFmtId="165" formatCode="yyyy-mm-dd hh:mm:ss"/></numFmts>
<fonts count="1"><font><sz val="11"/><name val="Calibri"/></font></fonts>
<fills count="2"><fill><patternFill patternType="none"/></fill><fill><patternFill patternType="gray125"/></fill></fills>
<borders count="1"><border/></borders><cellStyleXfs count="1"><xf/></cellStyleXfs>
<cellXfs count="3"><xf/><xf numFmtId="164" applyNumberFormat="1"/><xf numFmtId="165" applyNumberFormat="1"/></cellXfs>
<cellStyles count="1"><cellStyle name="Normal" xfId="0" builtinId="0"/></cellStyles></styleSheet>`

// workbookWriter streams rows into the sheets of a workbook.
type workbookWriter struct {
	archive   *zip.Writer
	columns   []arrow.Field
	sheetRows int // a full sheet continues in another

	sheets int
	sheet  *bufio.Writer // keeps its first error until Flush
	row    int           // the number of the sheet's last row, from 1
}

// writeWorkbook writes a result as an XLSX file, with at most sheetRows rows in a sheet.
func writeWorkbook(out io.Writer, s *arrow.Schema, batches iter.Seq2[arrow.RecordBatch, error], sheetRows int) error {
	w := &workbookWriter{archive: zip.NewWriter(out), columns: s.Fields(), sheetRows: sheetRows}
	if err := w.beginSheet(); err != nil {
		return err
	}
	for batch, err := range batches {
		if err != nil {
			return err
		}
		if err := w.writeBatch(batch); err != nil {
			return err
		}
	}
	if err := w.endSheet(); err != nil {
		return err
	}
	if err := w.writeIndex(); err != nil {
		return err
	}
	return w.archive.Close()
}

// beginSheet starts a sheet with the names of the columns.
func (w *workbookWriter) beginSheet() error {
	w.sheets++
	part, err := w.archive.Create(fmt.Sprintf("xl/sheet%d.xml", w.sheets))
	if err != nil {
		return err
	}
	w.sheet = bufio.NewWriter(part)
	w.row = 0
	// In a column of the default width, a timestamp shows as ####.
	fmt.Fprintf(w.sheet, `%s<worksheet xmlns="%s"><sheetFormatPr defaultColWidth="20" defaultRowHeight="15"/>`+
		`<sheetData>`, xml.Header, sheetNamespace)
	return w.writeRow(func(column int) (string, error) { return textCell(w.columns[column].Name) })
}

func (w *workbookWriter) endSheet() error {
	fmt.Fprint(w.sheet, "</sheetData></worksheet>")
	return w.sheet.Flush()
}

func (w *workbookWriter) writeBatch(batch arrow.RecordBatch) error {
	texts := make([]schema.AppendText, batch.NumCols())
	for i, values := range batch.Columns() {
		texts[i] = schema.CellOf(values)
	}
	for row := range int(batch.NumRows()) {
		if w.row == w.sheetRows {
			if err := w.endSheet(); err != nil {
				return err
			}
			if err := w.beginSheet(); err != nil {
				return err
			}
		}
		cell := func(column int) (string, error) { return typedCell(batch.Column(column), texts[column], row) }
		if err := w.writeRow(cell); err != nil {
			return err
		}
	}
	return nil
}

// writeRow adds a row. cell returns the markup of a column's cell, from its attributes on, or "" for an empty cell.
func (w *workbookWriter) writeRow(cell func(column int) (string, error)) error {
	w.row++
	fmt.Fprintf(w.sheet, `<row r="%d">`, w.row)
	for i, column := range w.columns {
		markup, err := cell(i)
		if err != nil {
			return fault.Errorf(fault.LimitExceeded, "column %.80q: %w", column.Name, err).
				WithHint("shorten the values with left(…, 16000), or download CSV")
		}
		if markup != "" {
			fmt.Fprintf(w.sheet, `<c r="%s%d"%s</c>`, columnLetters(i), w.row, markup)
		}
	}
	_, err := w.sheet.WriteString("</row>")
	return err
}

// columnLetters returns A for column 0, Z for 25, and AA for 26.
func columnLetters(column int) string {
	last := string(rune('A' + column%26))
	if column < 26 {
		return last
	}
	return columnLetters(column/26-1) + last
}

// typedCell returns the markup of a value. A value that a spreadsheet cannot hold in its type becomes text: NaN, a date
// before 1900, or an integer whose last digits would be lost.
func typedCell(values arrow.Array, format schema.AppendText, row int) (string, error) {
	id := values.DataType().ID()
	if id == arrow.NULL || values.IsNull(row) {
		return "", nil
	}
	text := string(format(nil, row))

	switch values := values.(type) {
	case *array.Boolean:
		if values.Value(row) {
			return ` t="b"><v>1</v>`, nil
		}
		return ` t="b"><v>0</v>`, nil
	case *array.Date32:
		return timeCell(values.Value(row).ToTime(), dateStyle, text)
	case *array.Timestamp:
		unit := values.DataType().(*arrow.TimestampType).Unit
		return timeCell(values.Value(row).ToTime(unit), timestampStyle, text)
	}

	isNumber := arrow.IsInteger(id) || arrow.IsDecimal(id) || arrow.IsFloating(id)
	isFinite := strings.ContainsAny(text, "0123456789")
	wholePart, _, _ := strings.Cut(text, ".")
	isLongInteger := !arrow.IsFloating(id) && len(strings.Trim(wholePart, "-0")) > maxDigits
	if isNumber && isFinite && !isLongInteger {
		return "><v>" + text + "</v>", nil
	}
	return textCell(text)
}

// timeCell returns a time as days since 1899-12-30. Spreadsheets disagree about the days before March 1900,
// and round the last millisecond of 9999 to a year that they lack.
func timeCell(t time.Time, style int, text string) (string, error) {
	const unixEpochDays = 25_569
	days := unixEpochDays + (float64(t.Unix())+float64(t.Nanosecond())/1e9)/86_400
	if t.Before(time.Date(1900, time.March, 1, 0, 0, 0, 0, time.UTC)) || t.Add(time.Millisecond).Year() > 9999 {
		return textCell(text)
	}
	return fmt.Sprintf(` s="%d"><v>%v</v>`, style, days), nil
}

// needsHexEscape matches the control characters that XML lacks, and text that looks like their escape _x001B_.
var needsHexEscape = regexp.MustCompile(`[\x00-\x08\x0b\x0c\x0e-\x1f]|_x[0-9A-Fa-f]{4}`)

func textCell(text string) (string, error) {
	if len(text) > maxCellLength && len(utf16.Encode([]rune(text))) > maxCellLength {
		return "", fmt.Errorf("a value has more than %d characters, the limit of a spreadsheet's cell", maxCellLength)
	}
	text = needsHexEscape.ReplaceAllStringFunc(text, func(s string) string {
		return fmt.Sprintf("_x%04X_%s", s[0], s[1:])
	})
	var escaped strings.Builder
	if err := xml.EscapeText(&escaped, []byte(text)); err != nil {
		return "", err
	}
	return ` t="inlineStr"><is><t xml:space="preserve">` + escaped.String() + "</t></is>", nil
}

// writeIndex writes the parts that list the sheets.
func (w *workbookWriter) writeIndex() error {
	perSheet := func(markup string) (all string) {
		for sheet := 1; sheet <= w.sheets; sheet++ {
			all += fmt.Sprintf(markup, sheet)
		}
		return all
	}
	link := func(id, kind, target string) string {
		return fmt.Sprintf(`<Relationship Id="%s" Type="%s/%s" Target="%s"/>`, id, linkNamespace, kind, target)
	}
	links := func(markup string) string {
		return `<Relationships xmlns="` + packageNamespace + `relationships">` + markup + `</Relationships>`
	}
	mediaType := func(part, kind string) string {
		return fmt.Sprintf(`<Override PartName="/xl/%s.xml" ContentType="%s%s+xml"/>`, part, sheetMediaType, kind)
	}

	for _, part := range []struct{ name, markup string }{
		{"[Content_Types].xml", `<Types xmlns="` + packageNamespace + `content-types">` +
			`<Default Extension="rels" ContentType="application/vnd.openxmlformats-package.relationships+xml"/>` +
			mediaType("workbook", "sheet.main") + mediaType("styles", "styles") +
			perSheet(mediaType("sheet%d", "worksheet")) + `</Types>`},
		{"_rels/.rels", links(link("workbook", "officeDocument", "xl/workbook.xml"))},
		{"xl/_rels/workbook.xml.rels", links(link("styles", "styles", "styles.xml") +
			perSheet(link("sheet%d", "worksheet", "sheet%[1]d.xml")))},
		{"xl/workbook.xml", `<workbook xmlns="` + sheetNamespace + `" xmlns:r="` + linkNamespace + `"><sheets>` +
			perSheet(`<sheet name="Result %d" sheetId="%[1]d" r:id="sheet%[1]d"/>`) + `</sheets></workbook>`},
		{"xl/styles.xml", workbookStyles},
	} {
		file, err := w.archive.Create(part.name)
		if err != nil {
			return err
		}
		if _, err := io.WriteString(file, xml.Header+part.markup); err != nil {
			return err
		}
	}
	return nil
}
