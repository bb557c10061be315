package shotlist

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// listStyles write shots as people paste them.
var listStyles = map[string]struct{ head, row string }{
	"plain":               {"", "%[2]s: %[3]s\n"},
	"empty lines":         {"\n\n", "  %[2]s: %[3]s \n \n"},
	"Windows":             {"\ufeff", "%[2]s: %[3]s\r\n"},
	"numbered":            {"", "%d. %s: %s\n"},
	"numbered tightly":    {"", "%d.%s: %s\n"},
	"brackets":            {"Shot list\n", "%d) %s: %s\n"},
	"padded":              {"", "%02d - %s: %s\n"},
	"bare numbers":        {"", "%d %s: %s\n"},
	"shot numbers":        {"SHOTS:\n", "Shot %d – %s: %s\n"},
	"a title":             {"The Lighthouse, first draft\n\n", "%d. %s: %s\n"},
	"bullets":             {"# Scene 1\n", "- %[2]s: %[3]s\n"},
	"Word bullets":        {"", "•\t%[2]s: %[3]s\n"},
	"Word numbers":        {"", "%d.\t%s:\u00a0%s\n"},
	"bold":                {"", "%d. **%s:** %s\n"},
	"two lines":           {"", "%d. %s:\n   %s\n\n"},
	"table":               {"", "%[2]s\t%[3]s\n"},
	"table with numbers":  {"", "%d\t%s\t%s\t5s\r\n"},
	"table with a header": {"#\tName\tDescription\tDuration\tNotes\n", "%d\t%s\t%s\t4 sec\tAsk about the weather before we decide on any of this at all, please\n\t\t\t\t\n"},
	"table with a title":  {"The Lighthouse\t\t\nShot\tPrompt\tTitle\n", "%[1]d\t%[3]s\t%[2]s\n"},
	"table with quotes":   {"Shot\tAction\n", "%[2]s\t\"\n%[3]s\"\n"},
	"Markdown table":      {"| # | Shot | Prompt |\n|---|:--|---|\n", "| %d | %s | %s |\n"},
	"CSV":                 {"No.,Name,Prompt\n", "%d,%s,\"%s\"\n"},
	"CSV with semicolons": {"Name;Prompt\n", "%[2]s;%[3]s\n"},
}

func TestEveryListStyleGivesTheSameShots(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	words := strings.Fields("harbour boats, 35mm 2.39:1 keeper's lamp 灯台 dusk. <b> =SUM(A1) 3 storm")
	for range 50 {
		var want []Shot
		for i := range 2 + random.IntN(8) {
			prompt := []string{"Slowly,", "the", "sea"}
			for range 2 + random.IntN(20) {
				prompt = append(prompt, words[random.IntN(len(words))])
			}
			want = append(want, Shot{Title: "The door " + string(rune('A'+i)), Prompt: strings.Join(prompt, " ")})
		}
		for name, style := range listStyles {
			text := style.head
			want := slices.Clone(want)
			for i, e := range want {
				if strings.Contains(style.row, "s:") {
					want[i].Prompt = e.Title + ": " + e.Prompt
				} else if !strings.Contains(style.head, "Name") && !strings.Contains(style.head, "Prompt") {
					want[i].Prompt = e.Title + ". " + e.Prompt
				}
				text += fmt.Sprintf(style.row, i+1, e.Title, e.Prompt)
			}
			if got, err := parseList(text); err != nil || !slices.Equal(got, want) {
				t.Fatalf("%s: %q gives %v, %v", name, text, got, err)
			}
		}
	}
}

func TestListsKeepWhatBelongsToAPrompt(t *testing.T) {
	for text, want := range map[string][]Shot{
		"3 boats at dawn\n35mm film of a gull\n2.39:1 view of the pier": {{Prompt: "3 boats at dawn"}, {Prompt: "35mm film of a gull"}, {Prompt: "2.39:1 view of the pier"}},
		"Close-up: a match flares\nThe clock says 12:30 sharp":          {{Title: "Close-up", Prompt: "Close-up: a match flares"}, {Prompt: "The clock says 12:30 sharp"}},
		"1. The keeper climbs\nwith a lantern\nScene 2\n2. The lamp":    {{Prompt: "The keeper climbs with a lantern"}, {Prompt: "The lamp"}},
		"Shot 1:\nA boat\nShot 2:\nA gull":                              {{Prompt: "A boat"}, {Prompt: "A gull"}},
		"The boat:\nIt drifts\n\nThe gull:\nIt dives":                   {{Title: "The boat", Prompt: "The boat: It drifts"}, {Title: "The gull", Prompt: "The gull: It dives"}},
		"Shot\tDescription\tCamera\n1A\tA boat\tSlow push in":           {{Prompt: "A boat. Camera: Slow push in"}},
		"1\tWS\tA boat at sea\n2\tCU\t\"Stop\", he says":                {{Title: "WS", Prompt: "WS. A boat at sea"}, {Title: "CU", Prompt: `CU. "Stop", he says`}},
		"A boat, a gull, the sea\nA door, a key, a lock":                {{Prompt: "A boat, a gull, the sea"}, {Prompt: "A door, a key, a lock"}},
		"- A boat\nA gull\nA door":                                      {{Prompt: "A boat"}, {Prompt: "A gull"}, {Prompt: "A door"}},
	} {
		if got, err := parseList(text); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q gives %v, %v", text, got, err)
		}
	}
}

func TestAnyTextGivesPromptsOrAnError(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	pieces := []string{"\t", "\n", "\r", `"`, "|", ",", ";", "1", ". ", "- ", ":", " ", "Prompt", "Shot", "boat", "\xff", "é", "**", "#"}
	for range 5000 {
		var text strings.Builder
		for range random.IntN(30) {
			text.WriteString(pieces[random.IntN(len(pieces))])
		}
		entries, err := parseList(text.String())
		if err == nil && slices.ContainsFunc(entries, func(e Shot) bool { return e.Prompt == "" || !utf8.ValidString(e.Title+e.Prompt) }) {
			t.Fatalf("%q gives %v", text.String(), entries)
		}
	}
}

func parseList(text string) ([]Shot, error) {
	list, err := Parse(text, Choices{})
	return list.Shots, err
}

func TestTheSizeErrorStatesTheLimit(t *testing.T) {
	longest := strings.Repeat("a", 128<<10)
	if _, err := Parse(longest, Choices{}); err != nil {
		t.Errorf("a list at the limit: %v", err)
	}
	if _, err := Parse(longest+"a", Choices{}); err == nil || !strings.Contains(err.Error(), "128 kB") {
		t.Errorf("a list over the limit: got %v, want an error that says 128 kB", err)
	}
}
