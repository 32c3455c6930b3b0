package source

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/xuri/excelize/v2"
)

// A sheet of a workbook is read as a CSV file with canonical spellings, so that titles, headers and types follow the
// same rules.

// Limits of a workbook's parts. The library keeps those up to maxSheetMemory in memory, and larger sheets in TMPDIR.
const (
	maxWorkbookBytes = 4 << 30
	maxSheetMemory   = 64 << 20
)

func (s *Source) startWorkbook(opts Options) error {
	book, err := s.in.openWorkbook()
	if err != nil {
		return err
	}
	sheet, err := s.chooseSheet(book, opts.Sheet)
	if err != nil {
		return err
	}
	r, err := newSheetReader(book, sheet, s.in.memory)
	if err != nil {
		return errDamagedWorkbook(s.name, err)
	}
	r.atEnd = sync.OnceValue(func() error { return cmp.Or(s.checkParts(book), io.EOF) })
	s.in.onClose = append(s.in.onClose, r.rows.Close, r.raw.Close)
	s.in.head = bufio.NewReader(r)
	s.in.limitExpansion()

	opts.Format = "csv"
	opts.CSV.Delimiter = ','
	opts.CSV.Quote = '"'
	opts.CSV.Escape = '"'
	opts.CSV.Comment = NoCharacter
	err = s.startCSV(opts.Format, opts)
	if all := book.GetSheetList(); errors.Is(err, ErrEmpty) && len(all) > 1 {
		return fault.FromError(err).WithHint("the sheet %q has no cells; --sheet takes one of %.300q", sheet, all)
	}
	return err
}

func (in *inputStream) openWorkbook() (*excelize.File, error) {
	limit := min(maxWorkbookBytes, freeExpandedBytes+maxExpansion*in.zip.Size())
	inMemory := int64(maxSheetMemory)
	if in.memory != 0 { // a node writes no temporary file
		limit = int64(in.memory.limit(maxSheetMemory, perRowByte))
		inMemory = limit
	}
	var unzipped int64
	for _, f := range in.zipFiles {
		unzipped += int64(min(f.UncompressedSize64, maxWorkbookBytes+1))
	}
	if max(unzipped, in.zip.Size()) > limit {
		return nil, errExceeds("the unpacked workbook", int(limit))
	}

	book, err := excelize.OpenReader(in.zip, excelize.Options{UnzipSizeLimit: limit, UnzipXMLSizeLimit: inMemory})
	if book != nil {
		in.onClose = append(in.onClose, book.Close)
	}
	if err != nil {
		return nil, errDamagedWorkbook(in.name, err)
	}
	return book, nil
}

// chooseSheet returns the sheet of a name, or else the first visible one.
func (s *Source) chooseSheet(book *excelize.File, name string) (string, error) {
	all := book.GetSheetList()
	visible := slices.DeleteFunc(slices.Clone(all), func(sheet string) bool {
		isVisible, _ := book.GetSheetVisible(sheet) // it fails only for an invalid name
		return !isVisible
	})
	switch {
	case hasName(all, name):
	case name != "" || len(visible) == 0:
		return "", fault.Errorf(fault.BadInput, "%s: has no sheet %q", s.name, name).
			WithHint("--sheet takes one of %.300q", all)
	case len(visible) > 1:
		s.warn("read only the sheet %q; --sheet chooses among %.300q", visible[0], visible)
		fallthrough
	default:
		name = visible[0]
	}
	s.found("", "sheet", name)
	return name, nil
}

// The library shows the type of a cell only by formatting it, and drops fractions of seconds from times. So the styles
// of times get a number format that begins with a private character, and all other styles get none.
const (
	timeMark     = "\ue000"
	durationMark = "\ue001"
	noFormat     = -1
)

var (
	formatLiterals = regexp.MustCompile(`"[^"]*"|[\\_*].|\[[^\]]*\]`)
	durationFormat = regexp.MustCompile(`(?i)\[(h+|m+|s+)\]`)
)

// markOf returns the mark for a number format, or "". Source of the ids: ECMA-376, part 1, 18.8.30.
func markOf(id int, code string) string {
	switch {
	case durationFormat.MatchString(code), code == "" && id == 46:
		return durationMark
	case strings.ContainsAny(formatLiterals.ReplaceAllString(code, ""), "ymdhsYMDHS"):
		return timeMark
	case code != "":
	case 14 <= id && id <= 22, 27 <= id && id <= 36, id == 45, id == 47, 50 <= id && id <= 58:
		return timeMark
	}
	return ""
}

func markTimes(book *excelize.File) error {
	styles := book.Styles
	if styles == nil || styles.CellXfs == nil {
		return nil
	}
	codes := map[int]string{}
	if styles.NumFmts != nil {
		for _, f := range styles.NumFmts.NumFmt {
			codes[f.NumFmtID] = f.FormatCode
		}
	}

	count := len(styles.CellXfs.Xf)
	formats := map[string]*int{"": new(noFormat)}
	for _, mark := range []string{timeMark, durationMark} {
		style, err := book.NewStyle(&excelize.Style{CustomNumFmt: new(`"` + mark + `"0.0000000000`)})
		if err != nil {
			return err
		}
		formats[mark] = styles.CellXfs.Xf[style].NumFmtID
	}
	for i := range count {
		if style := &styles.CellXfs.Xf[i]; style.NumFmtID != nil {
			style.NumFmtID = formats[markOf(*style.NumFmtID, codes[*style.NumFmtID])]
		}
	}
	return nil
}

// sheetReader returns the rows of a sheet as CSV.
type sheetReader struct {
	rows, raw     *excelize.Rows // raw follows only where a number has more digits than rows shows
	row, rawRow   int
	epoch         time.Time
	ahead         [][]string // the first rows, which decide the columns
	margin, width int        // the empty columns at the left, and those after them
	emptyRows     int        // are written only before another row
	hasValues     bool
	text          bytes.Buffer
	csv           *csv.Writer
	atEnd         func() error // checks the whole workbook, which the reader of a sample need not do
}

func newSheetReader(book *excelize.File, sheet string, memory Reservation) (_ *sheetReader, err error) {
	r := &sheetReader{epoch: time.Date(1899, 12, 30, 0, 0, 0, 0, time.UTC), margin: math.MaxInt}
	r.csv = csv.NewWriter(&r.text)
	if props, err := book.GetWorkbookProps(); err == nil && props.Date1904 != nil && *props.Date1904 {
		r.epoch = time.Date(1904, 1, 1, 0, 0, 0, 0, time.UTC)
	}
	if err := markTimes(book); err != nil {
		return nil, err
	}
	r.rows, err = book.Rows(sheet)
	if err != nil {
		return nil, err
	}
	r.raw, err = book.Rows(sheet)
	if err != nil {
		return nil, err
	}

	const aheadRows = 1000
	for cells := 0; len(r.ahead) < aheadRows && cells < memory.limit(batchBytes, perCell); {
		row, err := r.nextRow()
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}
		r.ahead = append(r.ahead, row)
		cells += len(row)
		if first := slices.IndexFunc(row, isFilled); first >= 0 {
			r.margin = min(r.margin, first)
			r.width = max(r.width, len(row))
		}
	}
	if r.width == 0 {
		r.margin = 0
	}
	r.width -= r.margin
	return r, nil
}

func isFilled(cell string) bool { return cell != "" }

// nextRow returns the cells of a row up to its last value, in their canonical spellings.
func (r *sheetReader) nextRow() ([]string, error) {
	if !r.rows.Next() {
		return nil, cmp.Or(r.rows.Error(), io.EOF)
	}
	r.row++
	cells, err := r.rows.Columns()
	if err != nil {
		return nil, err
	}

	var raw []string
	for i, cell := range cells {
		cells[i] = r.timeText(cell)
		mayBeRounded := (len(cell) >= schema.DoubleDigits || strings.Contains(cell, "E+")) && isNumeral([]byte(cell))
		if mayBeRounded && raw == nil {
			for ; r.rawRow < r.row; r.rawRow++ {
				r.raw.Next()
			}
			raw, err = r.raw.Columns(excelize.Options{RawCellValue: true})
			if err != nil {
				return nil, err
			}
		}
		if mayBeRounded && i < len(raw) && raw[i] != cell {
			v, _ := strconv.ParseFloat(raw[i], 64) // the library has read it as a number
			cells[i] = strconv.FormatFloat(v, 'f', -1, 64)
		}
	}
	for len(cells) > 0 && cells[len(cells)-1] == "" {
		cells = cells[:len(cells)-1]
	}
	return cells, nil
}

// timeText returns the canonical spelling of a cell with a mark, and other cells unchanged.
func (r *sheetReader) timeText(cell string) string {
	const millisPerDay = 24 * 60 * 60 * 1000
	sign, number, isTime := strings.Cut(cell, timeMark)
	if !isTime {
		sign, number, _ = strings.Cut(cell, durationMark)
	}
	if number == "" {
		return cell
	}
	days, err := strconv.ParseFloat(sign+number, 64)
	if err != nil {
		return cell
	}

	millis := int64(math.Round(days * millisPerDay))
	if !isTime || (0 <= millis && millis < millisPerDay) {
		clock := time.UnixMilli(max(millis, -millis)).UTC()
		return fmt.Sprintf("%s%02d:%s", sign, clock.Unix()/3600, clock.Format("04:05.999"))
	}
	if r.epoch.Year() < 1900 && 0 < days && days < 60 { // Excel counts a 29 February 1900
		millis += millisPerDay
	}
	at := time.UnixMilli(r.epoch.UnixMilli() + millis).UTC()
	return strings.TrimSuffix(at.Format("2006-01-02 15:04:05.999"), " 00:00:00")
}

func (r *sheetReader) Read(p []byte) (_ int, err error) {
	for r.text.Len() == 0 {
		var row []string
		if len(r.ahead) > 0 {
			row = r.ahead[0]
			r.ahead = r.ahead[1:]
		} else {
			row, err = r.nextRow()
		}
		if err == io.EOF {
			return 0, r.atEnd()
		}
		if err != nil {
			return 0, err
		}
		r.write(row)
	}
	return r.text.Read(p)
}

// write adds a row to the text. A row with a value outside the columns becomes too long, so that it is rejected.
func (r *sheetReader) write(row []string) {
	if len(row) == 0 {
		r.emptyRows++
		return
	}
	empty := "\n"
	if r.hasValues && r.emptyRows < 100 { // the reader reports these, and more would only take memory
		empty = strings.Repeat(",", max(0, r.width-1)) + "\n"
	}
	r.text.WriteString(strings.Repeat(empty, r.emptyRows))
	r.emptyRows = 0
	r.hasValues = true

	row = append(row, make([]string, max(0, r.margin+r.width-len(row)))...)
	if slices.ContainsFunc(row[:r.margin], isFilled) {
		row = append(row, strings.Join(row[:r.margin], ""))
	}
	_ = r.csv.Write(row[r.margin:]) // a buffer does not fail
	r.csv.Flush()
}
