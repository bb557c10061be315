package classlist

import (
	"archive/zip"
	"bytes"
	"slices"
	"strings"
	"testing"
)

func zipped(t *testing.T, files map[string]string) string {
	t.Helper()
	var raw bytes.Buffer
	archive := zip.NewWriter(&raw)
	for name, content := range files {
		w, err := archive.Create(name)
		if err == nil {
			_, err = w.Write([]byte(content))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := archive.Close(); err != nil {
		t.Fatal(err)
	}
	return raw.String()
}

func TestWorkbook(t *testing.T) {
	raw := zipped(t, map[string]string{
		"xl/workbook.xml":            `<workbook xmlns:r="r"><sheets><sheet name="Old" state="hidden" r:id="a"/><sheet name="Class" r:id="b"/><sheet name="Staff" r:id="c"/></sheets></workbook>`,
		"xl/_rels/workbook.xml.rels": `<Relationships><Relationship Id="a" Target="worksheets/sheet1.xml"/><Relationship Id="b" Target="worksheets/sheet2.xml"/></Relationships>`,
		"xl/sharedStrings.xml":       `<sst><si><t>Surname</t></si><si><t>First name</t></si><si><r><t>Ha</t></r><r><t>rt</t></r><rPh><t>x</t></rPh></si><si><t>Zoë "Z"</t></si></sst>`,
		"xl/worksheets/sheet2.xml": `<worksheet><sheetData>
			<row r="2"><c r="B2" t="s"><v>0</v></c><c r="D2" t="s"><v>1</v></c></row>
			<row r="3"><c r="A3"><v>1</v></c><c r="B3" t="s"><v>2</v></c><c r="C3"/><c r="D3" t="s"><v>3</v></c></row>
			<row r="4" hidden="1"><c r="B4" t="str"><v>Berg</v></c></row>
			<row r="6"><c r="B6" t="inlineStr"><is><t>Weber</t></is></c><c r="D6" t="str"><f>X1</f><v>Jonas</v></c></row>
			</sheetData></worksheet>`,
	})
	l := read(t, raw)
	if !slices.Equal(l.Names, []Entry{{3, `Zoë "Z" Hart`}, {6, "Jonas Weber"}}) || len(l.Notes) != 1 || len(l.Skipped) != 2 || l.Skipped[1] != (Skip{4, "Berg", "hidden row"}) {
		t.Errorf("got %+v", l)
	}
}

func workbook(t *testing.T, shared, rows string) string {
	t.Helper()
	return zipped(t, map[string]string{
		"xl/workbook.xml":            `<workbook xmlns:r="r"><sheets><sheet r:id="a"/></sheets></workbook>`,
		"xl/_rels/workbook.xml.rels": `<Relationships><Relationship Id="a" Target="sheet.xml"/></Relationships>`,
		"xl/sharedStrings.xml":       "<sst>" + shared + "</sst>",
		"xl/sheet.xml":               "<worksheet><sheetData>" + rows + "</sheetData></worksheet>",
	})
}

func TestWorkbookWithLineBreakAndEmptyCell(t *testing.T) {
	l := read(t, workbook(t, "<si><t>Ida_x000D_\nBerg</t></si>", `<row r="1"><c r="A1" t="s"><v>0</v></c><c r="B1" t="s"/></row>`))
	if !slices.Equal(l.Names, []Entry{{1, "Ida Berg"}}) {
		t.Errorf("got %+v", l)
	}
}

func TestWorkbookThatUnpacksTooLarge(t *testing.T) {
	for what, raw := range map[string]string{
		"cells":   workbook(t, "", "<row>"+strings.Repeat("<c/>", maxTags)+"</row>"),
		"strings": workbook(t, strings.Repeat(" ", maxPart), `<row><c t="s"><v>0</v></c></row>`),
	} {
		if _, err := Read([]byte(raw), nil); err == nil || !strings.Contains(err.Error(), "too many cells") {
			t.Errorf("%s: got %v", what, err)
		}
	}
}
