package classlist

import (
	"archive/zip"
	"bytes"
	"cmp"
	"encoding/xml"
	"io"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// Limits on one unpacked file of a workbook.
const (
	maxPart = 4 << 20 // bytes
	maxTags = 200_000 // each takes far more memory than its text
)

var errLargeWorkbook = cluster.Errorf(cluster.TooLarge, "This workbook has too many cells. Copy and paste the names, or save the list as CSV.")

// escaped is how a workbook stores a control character, such as _x000D_ in a line break.
var escaped = regexp.MustCompile(`_x00[01][0-9A-Fa-f]_`)

var errNotText = cluster.Errorf(cluster.Invalid, "This kind of file can't be read. Copy and paste the names, or save the list as CSV (in Excel, File > Save As > CSV UTF-8; in Numbers, File > Export To > CSV).")

// richText is a string that may be split into differently formatted runs.
type richText struct {
	Text string   `xml:"t"`
	Runs []string `xml:"r>t"`
}

func (r richText) String() string { return r.Text + strings.Join(r.Runs, "") }

type worksheet struct {
	Rows []struct {
		Number int  `xml:"r,attr"`
		Hidden bool `xml:"hidden,attr"`
		Cells  []struct {
			Ref    string   `xml:"r,attr"`
			Type   string   `xml:"t,attr"`
			Value  string   `xml:"v"`
			Inline richText `xml:"is"`
		} `xml:"c"`
	} `xml:"sheetData>row"`
}

// readWorkbook returns the first visible sheet of an .xlsx file as tab-separated text, with each
// row on the line of the same number.
func (l *List) readWorkbook(raw []byte) (string, error) {
	archive, err := zip.NewReader(bytes.NewReader(raw), int64(len(raw)))
	if err != nil {
		return "", errNotText
	}
	file, err := l.firstSheet(archive)
	if err != nil {
		return "", err
	}
	var sheet worksheet
	if err := readPart(archive, file, &sheet); err != nil {
		return "", err
	}
	shared, sharedErr := sharedStrings(archive) // They are optional. A cell that needs them fails below.
	var out strings.Builder
	line := 1
	for _, r := range sheet.Rows {
		var cells []string
		for _, c := range r.Cells {
			value := cellText(cmp.Or(c.Inline.String(), c.Value))
			if c.Type == "s" && value != "" {
				i, err := strconv.Atoi(c.Value)
				if err != nil || i < 0 || i >= len(shared) {
					return "", cmp.Or(sharedErr, error(errNotText))
				}
				value = shared[i]
			}
			if at := max(columnOf(c.Ref), len(cells)); at < maxColumns && value != "" {
				if strings.Contains(value, `"`) {
					value = `"` + strings.ReplaceAll(value, `"`, `""`) + `"`
				}
				cells = append(append(cells, make([]string, at-len(cells))...), value)
			} else if c.Ref == "" && at < maxColumns {
				cells = append(cells, "")
			}
		}
		if len(cells) == 0 {
			continue
		}
		if r.Number > maxLines || out.Len() > MaxBytes {
			return "", errLargeWorkbook
		}
		if r.Hidden {
			l.skip(r.Number, strings.Join(cells, " "), "hidden row")
			continue
		}
		for ; line < r.Number; line++ {
			out.WriteByte('\n')
		}
		out.WriteString(strings.Join(cells, "\t") + "\n")
		line++
	}
	return out.String(), nil
}

// cellText returns the start of a cell's text on one line.
func cellText(value string) string {
	return strings.Join(strings.Fields(escaped.ReplaceAllString(cluster.Clip(value, 4*maxName), " ")), " ")
}

// sharedStrings returns the texts that cells refer to by index. Each is prepared once, because any
// number of cells can refer to it.
func sharedStrings(archive *zip.Reader) (texts []string, err error) {
	var table struct {
		Strings []richText `xml:"si"`
	}
	if err := readPart(archive, "xl/sharedStrings.xml", &table); err != nil {
		return nil, err
	}
	for _, s := range table.Strings {
		texts = append(texts, cellText(s.String()))
	}
	return texts, nil
}

// firstSheet returns the path of the first visible sheet, and notes if there are others.
func (l *List) firstSheet(archive *zip.Reader) (string, error) {
	type sheet struct {
		Name  string `xml:"name,attr"`
		State string `xml:"state,attr"`
		ID    string `xml:"id,attr"`
	}
	var book struct {
		Sheets []sheet `xml:"sheets>sheet"`
	}
	var links struct {
		All []struct {
			ID     string `xml:"Id,attr"`
			Target string `xml:"Target,attr"`
		} `xml:"Relationship"`
	}
	if err := cmp.Or(readPart(archive, "xl/workbook.xml", &book), readPart(archive, "xl/_rels/workbook.xml.rels", &links)); err != nil {
		return "", err
	}
	visible := slices.DeleteFunc(book.Sheets, func(s sheet) bool { return s.State != "" && s.State != "visible" })
	if len(visible) > 1 {
		l.note("Only the first sheet, “%s”, was read.", cluster.Plain(visible[0].Name, maxName))
	}
	for _, link := range links.All {
		if len(visible) > 0 && link.ID == visible[0].ID {
			if absolute, ok := strings.CutPrefix(link.Target, "/"); ok {
				return absolute, nil
			}
			return path.Join("xl", link.Target), nil
		}
	}
	return "", errNotText
}

func readPart(archive *zip.Reader, name string, into any) error {
	f, err := archive.Open(name)
	if err != nil {
		return errNotText
	}
	defer func() { _ = f.Close() }()
	raw, err := io.ReadAll(io.LimitReader(f, maxPart+1))
	if len(raw) > maxPart || bytes.Count(raw, []byte("<")) > maxTags {
		return errLargeWorkbook
	}
	if err != nil || xml.Unmarshal(raw, into) != nil {
		return errNotText
	}
	return nil
}

// columnOf returns the index of a cell's column: 1 for "B7". It is -1 if there is no reference.
func columnOf(ref string) int {
	n := 0
	for _, letter := range ref {
		if letter < 'A' || letter > 'Z' || n > maxColumns {
			break
		}
		n = 26*n + int(letter-'A') + 1
	}
	return n - 1
}
