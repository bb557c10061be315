package film

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/gateway/internal/films/shotlist"
)

func TestExportedShotListIsReadBackExactly(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	pieces := []string{"\t", "\n", "\n\n", `"`, "'", "|", ",", ";", "=", "010", "1. ", "- ", "Boat: ", " ", "\u00a0", "灯台"}
	text := func() (s string) {
		for range random.IntN(6) {
			s += pieces[random.IntN(len(pieces))]
		}
		return s
	}
	for _, shots := range []int{1, 2, maxShots} {
		var f Film
		var want []shotlist.Shot
		for i := range shots {
			e := shotlist.Shot{Title: text(), Prompt: text(), Aside: i%3 == 1, FromPrompt: i%2 == 1}
			want, f.Shots = append(want, e), append(f.Shots, Shot{Title: e.Title, Prompt: e.Prompt, Aside: e.Aside, FromPrompt: e.FromPrompt})
		}
		if got, err := parseList(string(f.CSV())); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q gives %v, %v", f.CSV(), got, err)
		}
	}
}

func TestEditedShotListIsReadByColumnName(t *testing.T) {
	const list = "Shot number,Title,Prompt,Set aside,Title from prompt\n1,Door,,,\n,Pier,\"Boats; dawn\",yes,\n"
	want := []shotlist.Shot{{Title: "Door"}, {Title: "Pier", Prompt: "Boats; dawn", Aside: true}}
	for _, text := range []string{
		"sep=,\n" + list, "My film,,,,\n\n" + list, list + "  \n",
		strings.ReplaceAll(list, "\n", ",\r"), strings.ReplaceAll(list, ",", ", "),
		"Notes\t SET ASIDE \tprompt\ttitle\na 5\" nail\tNo\t\tDoor\n\tYes\tBoats; dawn\tPier",
	} {
		if got, err := parseList(text); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q gives %v, %v", text, got, err)
		}
	}
	for text, cause := range map[string]string{list + "2,a,b,maybe": "maybe", list + `2,"a`: "Line 3", "Title,Set aside\na,": "Prompt column"} {
		if _, err := parseList(text); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%q gives %v", text, err)
		}
	}
}

func TestListLimits(t *testing.T) {
	for text, want := range map[string]string{
		" \n\t\n":          "one line for each shot",
		"#\tPrompt\n1\t\n": "one line for each shot",
		strings.Repeat("A boat\n", shotlist.MaxShots+1): "up to 100 at a time",
		strings.Repeat("x", maxPrompt+1):                "Shot 1 is too long",
	} {
		if _, err := parseList(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q gives %v, want %q", text, err, want)
		}
	}
}

func parseList(text string) ([]shotlist.Shot, error) {
	list, err := readList(text, nil)
	return list.Shots, err
}
