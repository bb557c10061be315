package classlist

import (
	"encoding/csv"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
)

func names(l List) string {
	var out []string
	for _, e := range l.Names {
		out = append(out, e.Name)
	}
	return strings.Join(out, "|")
}

func read(t *testing.T, text string, columns ...int) List {
	t.Helper()
	l, err := Read([]byte(text), columns)
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	return l
}

func TestOrdinaryLists(t *testing.T) {
	for _, text := range []string{
		"Zoë Hart\rJonas Weber\r",
		"Zoe\u0308 Hart\nJonas\u00a0Weber",
		"Name\nZoë Hart\nJonas Weber",
		"Name Email\nZoë Hart z@example.org\nJonas Weber j@example.org",
		"Name        Role\nZoë Hart    Editor\nJonas Weber  Sound",
		"Film class 2027\n\nZoë Hart\nJonas Weber\n\nTotal: 2",
		"Moving pictures\n1. Zoë Hart\n2. Jonas Weber\n2 students",
		"# from the office\nGroup A\n• Zoë Hart\nGroup B\n[x] Jonas Weber",
		"Name,Email\r\nZoë Hart,z@example.org\r\nJonas Weber,j@example.org\r\n",
		"sep=;\nKurs:;Film\n;\nName;Vorname;E-Mail\nHart;Zoë;z@example.org\nWeber;Jonas;\nGesamt;2;",
		"Nombre,Apellidos\nZoë,Hart\nJonas,Weber",
		"Prénom\tNOM\nZoë\tHart\nPrénom\tNOM\nJonas\tWeber",
		"Last,First,Name\nHart,Zoë,zh\nWeber,Jonas,jw",
		"Name,First name\nZoë Hart,Zoë\nJonas Weber,Jonas",
		"Timestamp,Project name,What's your full name?,Notes\n2027/01/04 9:00:00 AM,Dune,Zoë Hart,\"one,\ntwo\"\n2027/01/04 9:01:00 AM,Heat,Jonas Weber,",
		"ID,Email,Name,Your name\n1,anonymous,,Zoë Hart\n2,anonymous,,Jonas Weber",
		"Student,ID\n\"Zoë Hart\",1\nJonas Weber,2\n\nOffice copy",
		"| Name | Role |\n|---|---|\n| Zoë Hart | Editor |\n| Jonas Weber | Sound |",
		"17\tZoë\tHart\tz@example.org\n18\tJonas\tWeber\tj@example.org",
		"2027/01/04 10:00,Zoë Hart,z@example.org\n2027/01/04 10:05,Jonas Weber,j@example.org",
		"Zoë,Hart\nJonas,Weber",
		"```tsv\n1.0E+00\tZoë\tHart\n2.0E+00\tJonas\tWeber\n```",
		"**Zoë Hart**\n<b>Jonas Weber</b>",
		"Zo\xeb Hart\nJonas Weber",
		"Name;ID\n\x1b[1;32mZoë Hart\x1b[0m;1\nJonas Weber;2",
		"Zoë Hart, Jonas Weber",
		"Zoë Hart\vJonas Weber",
		"Name\nZoë Hart\u2028Jonas Weber",
		"Name,ID\u2028Zoë Hart,1\u2028Jonas Weber,2",
		"Name,Notes\nZoë Hart,late\u2028on Monday\nJonas Weber,",
		"Zoë Hart、Jonas Weber",
		"Zoë Hart，Jonas Weber",
		"Zoë Hart\n\nWaitlist\nJonas Weber",
		"Student,ID,Quiz\n    Points Possible,,\nZoë Hart,1,8\nJonas Weber,2,9",
		"Student,ID,Quiz\n    Points Possible,,10\nZoë Hart,1,8\nJonas Weber,2,9",
		"Zoë Hart: z@example.org\nJonas Weber: j@example.org",
		"Zoë Hart +44 7700 900123\nJonas Weber 0171 2345678",
		"Zoë Hart; Jonas Weber;",
		`"Zoë Hart" <z@example.org>, Jonas Weber<j@example.org>`,
		"From: Office <o@example.org>\nTo: Zoë Hart <z@example.org>, Jonas\n Weber <j@example.org>\nSubject: Monday",
		"To: Zoë Hart\nCc: 'Jonas Weber' <j@example.org>",
	} {
		if l := read(t, text); names(l) != "Zoë Hart|Jonas Weber" {
			t.Errorf("%q gives %+v", text, l)
		}
	}
}

func TestNamesStayAsWritten(t *testing.T) {
	for text, want := range map[string]string{
		"1. Ann Lee\r\n\n 2)\tBo  Li,\n• Chloé\nAnn Lee\n – Zoë O'Hara-Smith;\n":   "Ann Lee|Bo Li|Chloé|Ann Lee|Zoë O'Hara-Smith",
		"Hart, Zoë\nvan Dijk, Jan\nMartin King, Jr.":                               "Hart, Zoë|van Dijk, Jan|Martin King, Jr.",
		"Name,ID\n\"Hart, Zoë\",1":                                                 "Hart, Zoë",
		`Hart, Zoë <z@example.org>; "Weber, Jonas" <j@example.org>`:                "Hart, Zoë|Weber, Jonas",
		"zoe@example.org, jonas2001@example.org":                                   "zoe|jonas2001",
		"Elliot Page\nPeyton List\n🦊\n王小明\n3LAU\nMara 2\nStudent 1\nTotal Eclipse": "Elliot Page|Peyton List|🦊|王小明|3LAU|Mara 2|Student 1|Total Eclipse",
		"García Márquez, Gabriel José\nBerg, Ida":                                  "García Márquez, Gabriel José|Berg, Ida",
		"Ida\tBerg\nJames\tLast":                                                   "Ida Berg|James Last",
		"\"Mo\" Ali\nIda \"Ice\" Berg":                                             `"Mo" Ali|Ida "Ice" Berg`,
		"Ann, Bo, Cy and Di":                                                       "Ann|Bo|Cy|Di",
		"名,姓\n小明,王":                                                                "王 小明",
		"Name,ID\n\"Ida Berg,1\nBo Li,2\nCy Wu,3":                                  "Ida Berg|Bo Li|Cy Wu",
		"": "",
	} {
		if l := read(t, text); names(l) != want {
			t.Errorf("%q gives %+v, want %s", text, l, want)
		}
	}
}

func TestAmbiguousListsAsk(t *testing.T) {
	for text, want := range map[string]string{
		"Zoë Hart\tEditor\nJonas Weber\tSound":                     "line 1",
		"Zoë Hart, Editor\nJonas Weber, Sound":                     "line 1",
		"Zoë;Hart;Editor\nJonas;Weber;Sound":                       "line 1",
		"Jina,Barua\nZoë Hart,z@example.org":                       "headings on line 1",
		"Name,Email\nBo Li,b@example.org\nHart, Zoë,z@example.org": "Line 3 has more cells",
		"Surname,Email\nHart,z@example.org":                        "only a last name",
		"Ida Berg,Student,Group\nBo Li,Student,Group":              "line 1",
		"Name,Full name\nzh,Zoë Hart":                              "differ on line 2",
		"Name,ID\n\"Ida,1\nBo\",2":                                 "Line 2 has a quotation mark",
		"Ida\nBo\nCy\nZoë Hart, Editor, Berlin":                    "line 4",
	} {
		if l := read(t, text); !strings.Contains(l.Question, want) || l.Names != nil {
			t.Errorf("%q gives %+v, want a question about %s", text, l, want)
		}
	}
	if l := read(t, "Hart;Zoë;Editor\nWeber;Jonas;Sound", 2, 1); names(l) != "Zoë Hart|Jonas Weber" || len(l.Columns) != 3 {
		t.Errorf("with chosen columns: %+v", l)
	}
}

func TestSkippedLinesAreReported(t *testing.T) {
	l := read(t, "Film\n\nName,Notes\nIda,\"a\nb\"\n,late\nTotal,1")
	want := []Skip{{1, "Film", whyAbove}, {3, "Name Notes", whyHeading}, {6, "late", whyNoName}, {7, "Total 1", whyRemark}}
	if !slices.Equal(l.Skipped, want) || !slices.Equal(l.Names, []Entry{{4, "Ida"}}) {
		t.Errorf("got %+v", l)
	}
}

func TestLineThatMayBeSeveralPeopleIsNoted(t *testing.T) {
	for _, text := range []string{"Ida Berg and Bo Li", "Ida Berg / Bo Li", "1. Ida Berg 2. Bo Li"} {
		if l := read(t, text); len(l.Notes) != 1 || !strings.Contains(l.Notes[0], "several people") {
			t.Errorf("%q gives %+v", text, l)
		}
	}
}

func TestRefusals(t *testing.T) {
	for text, want := range map[string]string{
		"PK\x03\x04xl/": "CSV UTF-8", "1\tZoë\x00\tHart\n2\tBo\tLi\n": "line 1", "<html><table>": "web page", "a,1\nb,2": "Column 9", "Ida": "only one column",
		strings.Repeat("x", MaxBytes+1): "1 MB", strings.Repeat("\n", maxLines+1): "lines",
	} {
		if _, err := Read([]byte(text), []int{9}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: %v, want %q", text, err, want)
		}
	}
}

// However a spreadsheet is laid out and saved, it gives the same names.
func TestGeneratedSpreadsheets(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	pick := func(from ...string) string { return from[rng.IntN(len(from))] }
	for range 400 {
		heads := [][]string{{"First name", "Surname"}, {"Vorname", "Name"}, {"PRÉNOM", "Nom de famille"}, {"given_name", "family_name"}, {"Your name", ""}}[rng.IntN(5)]
		rows := [][]string{{heads[0], heads[1], "Email", "Timestamp", "Why this course?"}}
		var want []string
		for range 1 + rng.IntN(6) {
			first, last := pick("Zoë", "Mary Jane", "Li", "Søren", "J.-P."), pick("O'Neill", "van der Berg", "Page", "García Márquez", "Nguyễn")
			want = append(want, first+" "+last)
			if heads[1] == "" {
				first, last = first+" "+last, ""
			}
			rows = append(rows, []string{first, last, "a@example.org", "04.01.2027 09:00", pick("", "Fun; work, too", "A \"film\"\n\tsoon")})
		}
		order := rng.Perm(5)
		var out strings.Builder
		w := csv.NewWriter(&out)
		w.Comma, w.UseCRLF = rune(pick(",", ";", "\t", "|")[0]), rng.IntN(2) == 0
		out.WriteString(pick("", "sep="+string(w.Comma)+"\n", "Moving pictures\n\n", "Class list, spring 2027\n"))
		for i, r := range rows {
			rows[i] = nil
			for _, at := range order {
				rows[i] = append(rows[i], r[at])
			}
		}
		if err := w.WriteAll(rows); err != nil {
			t.Fatal(err)
		}
		text := pick("", "\ufeff") + out.String() + pick("", "\n\n", "Total: 6\n", "\nOffice copy\n")
		raw := []byte(text)
		if rng.IntN(4) == 0 {
			raw = []byte{0xff, 0xfe}
			for _, unit := range utf16.Encode([]rune(strings.TrimPrefix(text, "\ufeff"))) {
				raw = append(raw, byte(unit&0xff), byte(unit>>8))
			}
		}
		if l := read(t, string(raw)); names(l) != strings.Join(want, "|") {
			t.Fatalf("%q gives %+v, want %q", text, l, want)
		}
	}
}

// Arbitrary text never gives an empty or oversized name, or names together with a question.
func TestGeneratedNoise(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	pieces := []string{"\n", "\n", ",", ";", "\t", "|", `"`, " ", "  ", "Name", "Last name", "Ida", "Bo Li", "7", "a@b.c", "<", ">", "To:", "#", "-", "sep=", " and "}
	for range 2000 {
		var text strings.Builder
		for range rng.IntN(16) {
			text.WriteString(pieces[rng.IntN(len(pieces))])
		}
		l := read(t, text.String())
		for _, e := range l.Names {
			if e.Name == "" || len(e.Name) > maxName || l.Question != "" {
				t.Fatalf("%q gives %+v", text.String(), l)
			}
		}
	}
}

func TestKey(t *testing.T) {
	if Key("HART,  Zoe\u0308") != Key("Zoë Hart") || Key("Zoe Hart") == Key("Zoë Hart") {
		t.Error("Key must ignore order, case and Unicode form, but not accents")
	}
}
