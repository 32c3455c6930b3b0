package source

import (
	"archive/zip"
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/xuri/excelize/v2"
)

// checkParts reads all parts of a workbook, because the library ignores their checksums, and takes invalid XML for the
// end of a sheet.
func (s *Source) checkParts(book *excelize.File) error {
	for _, part := range s.in.zipFiles {
		formulas, err := readPart(book, part)
		if err != nil {
			return errDamagedWorkbook(s.name+"/"+part.Name, err)
		}
		if formulas > 0 {
			s.warn("%s has %s without a stored result, which load as nulls; open and save the file in a spreadsheet",
				part.Name, fault.Count(formulas, "formula"))
		}
	}
	return nil
}

func errDamagedWorkbook(name string, cause error) error {
	return fault.Errorf(fault.BadInput, "%s: cannot be read as part of an Excel workbook: %w", name, cause).
		WithHint("copy the file again, or open it in a spreadsheet and save it as .xlsx")
}

// readPart reads a part to its end, and counts its formulas without a result.
func readPart(book *excelize.File, part *zip.File) (formulas int, _ error) {
	r, err := part.Open()
	if err != nil {
		return 0, err
	}
	defer r.Close()
	name := strings.ToLower(part.Name)
	hasCells := strings.Contains(name, "worksheets") || strings.Contains(name, "sharedstrings")
	if !hasCells || !strings.HasSuffix(name, ".xml") {
		_, err := io.Copy(io.Discard, r)
		return 0, err
	}

	decoder := xml.NewDecoder(r)
	decoder.CharsetReader = book.CharsetReader
	var cell cellState
	for {
		token, err := decoder.Token()
		if err == io.EOF {
			return cell.formulas, nil
		}
		if err == nil {
			err = cell.see(token)
		}
		if err != nil {
			return 0, err
		}
	}
}

// cellState follows the XML of a sheet's cells, such as <c t="n"><f>1+1</f><v>2</v></c>.
type cellState struct {
	element     string // the last one that has begun
	isInCell    bool
	isText      bool // an empty result is a value
	lacksResult bool
	formulas    int // without a result
}

func (c *cellState) see(token xml.Token) error {
	switch token := token.(type) {
	case xml.StartElement:
		c.element = token.Name.Local
		c.lacksResult = c.element != "c" && (c.lacksResult || (c.element == "f" && !c.isText))
		if c.element == "c" {
			return c.begin(token.Attr)
		}
		if c.element == "ext" && c.isInCell { // the library would take the values in it for those of the cell
			return errors.New("a cell has an extension")
		}
	case xml.CharData:
		c.lacksResult = c.lacksResult && (c.element != "v" || len(bytes.TrimSpace(token)) == 0)
	case xml.EndElement:
		if token.Name.Local != "c" {
			break
		}
		c.isInCell = false
		if c.lacksResult {
			c.formulas++
		}
	}
	return nil
}

func (c *cellState) begin(attributes []xml.Attr) error {
	c.isInCell = true
	c.isText = false
	for _, a := range attributes {
		c.isText = c.isText || (a.Name.Local == "t" && (a.Value == "str" || a.Value == "inlineStr"))
		if a.Name.Local == "s" && a.Value == "" { // the library would skip the cell
			return errors.New("a cell has an empty style")
		}
	}
	return nil
}
