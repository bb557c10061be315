package shotlist

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// In a layout, N is the shot's number, T its title, K a camera direction, D and E its description, C a detail,
// S a duration and R a remark.
var layouts = []struct{ head, shot, tail string }{
	{"", "{K}: {D}\n", ""},
	{"{R}\n\n", "{N}. **{K}:** {D} ({S})\n", "\n{R}"},
	{"### {R}\n", "- **{K}:** {D}\n", "\n{R}"},
	{"", "{N}) **{K}** ({S}) – {D}\n", ""},
	{"", "0-{S}: {K}: {D}\n", ""},
	{"", "**Shot {N} – {T}**\n{K}: {D}\n\n", "{R}"},
	{"# {R}\n", "## Shot {N}: {K} [{S}]\n\n{D}\n\n{E}\n\n", "---\n\n{R}\n\n- {R}"},
	{"{R}\n\n", "{N}. **{T}**\n    - {D}\n    - {K}: {E}\n", "\n{R}"},
	{"", "{N}. **{T}**\n   - **Description:** {D}\n   - {K}: {E}\n   - **Camera:** {C}\n   - **Duration:** {S}\n", "\n{R}"},
	{"", "Shot {N}\nPrompt: {K}: {D}\n{E}\nNotes: {R}\n\n", ""},
	{"", "### Shot {N}: {T}\n{R}\n```\n{K}: {D}\n{E}\n```\n", "\n{R}"},
	{"", "Einstellung {N}: {T}\nBild: {D}\nLicht: {C}\nDauer: {S}\n\n", ""},
	{"", "镜头{N}：{T}\n画面：{D}\n台词：{C}\n时长：{S}\n", ""},
	{"", "## Shot {N}\n| Field | Value |\n|-|-|\n| Action | {D} |\n| {K} | {E} |\n| Length | {S} |\n", ""},
	{"", "{N}.\t{K}: {D}\r\no\t{E}\r\n", ""},
	{"{R}\n\n| # | Shot | Description | Time of day | Duration | Notes |\n|-|-|-|-|-|-|\n", "| {N} | {K} | {D} | {C} | {S} | {R} |\n", "\n{R}"},
	{"Title\tAction\tWardrobe\tLength\n", "{T}\t{K}: {D}\t{C}\t{S}\n", ""},
	{"Plan;Image;Durée\n", "{N};{D};{S}\n", ""},
	{"VIDEO\tAUDIO\n", "{D}\tVO: {E}\n", ""},
	{"", "{N}\t{K}\t{D}\t{S}\n", ""},
}

// Each text but a direction has a word of its own, so the check doesn't rely on the parser's accounting.
func TestEveryWordReachesItsOwnShotOrIsLeftOut(t *testing.T) {
	random, slot := rand.New(rand.NewPCG(9, 8)), regexp.MustCompile(`\{.\}`)
	sentences := []string{
		"A ferry noses into @ at dawn.", `The @ sign reads: "No entry".`, `"Stop, @", she says at 12:30.`, "Le phare @ : « il s'allume ».",
		"Паром @ входит в гавань.", "灯台 @ の光：海を 照らす。", "تدخل العبارة @ إلى الميناء.", "Berlin (1924) in @ light, framed 2.39:1.", "She holds (3s) and @ turns away.",
	}
	texts := map[string][]string{
		"{K}": {"Drone Shot", "Low angle", "Slow Dolly In", "Close-Up (CU)", "Time lapse", "Contre-plongée", "Action shot", "Wide", "航拍"},
		"{T}": {"The @", "Ankunft @"}, "{C}": {"Cold @", "@, from below"}, "{R}": {"Would you like more @?"}, "{D}": sentences, "{E}": sentences,
	}
	for _, layout := range layouts {
		for range 60 {
			owners, shots := map[string]int{}, 2+random.IntN(7) // An owner is a shot's number, or 0 for text that is left out.
			inPrompt := make([][]string, shots+1)
			fill := func(form string, n int) string {
				return slot.ReplaceAllStringFunc(form, func(kind string) string {
					id := len(owners)
					switch kind {
					case "{N}":
						return fmt.Sprint(n)
					case "{S}":
						duration := fmt.Sprint(100+id, "s")
						owners[duration] = 0
						return duration
					}
					word := fmt.Sprintf("zq%c%c", 'a'+id/26, 'a'+id%26)
					text := strings.ReplaceAll(texts[kind][random.IntN(len(texts[kind]))], "@", word)
					if kind == "{R}" {
						owners[word] = 0
					} else if kind != "{K}" {
						owners[word] = n
					}
					if kind != "{R}" && kind != "{T}" {
						inPrompt[n] = append(inPrompt[n], text)
					}
					return text
				})
			}
			text := fill(layout.head, 0)
			for n := range shots {
				text += fill(layout.shot, n+1)
			}
			text += fill(layout.tail, 0)
			list := parse(t, text, Choices{})
			if problem := misplaced(list, owners, inPrompt[1:]); problem != "" {
				t.Errorf("%s: %q gives %s with %v", problem, text, summary(list), list.Choices)
				break
			}
		}
	}
}

func misplaced(list List, owners map[string]int, inPrompt [][]string) string {
	if len(list.Shots) != len(inPrompt) {
		return fmt.Sprintf("got %d shots, want %d", len(list.Shots), len(inPrompt))
	}
	for i, shot := range list.Shots {
		for _, text := range inPrompt[i] {
			if !strings.Contains(shot.Prompt, text) {
				return fmt.Sprintf("prompt %d lacks %q", i+1, text)
			}
		}
		for word, owner := range owners {
			if strings.Contains(shot.Title+shot.Prompt, word) != (owner == i+1) || strings.Contains(fmt.Sprint(list.LeftOut), word) != (owner == 0) {
				return fmt.Sprintf("%s belongs only to shot %d", word, owner)
			}
		}
	}
	return ""
}

func TestUnusedCellsAreShownAndOffered(t *testing.T) {
	const text = "#\tDescription\tDialogue\tDuration\n1\tBoats drift\tNone\t8s\n2\tGulls rise\tLook!\t2s"
	list := parse(t, text, Choices{})
	if want := []Line{{2, "Dialogue: None · Duration: 8s", true}, {3, "Duration: 2s", true}}; !slices.Equal(list.LeftOut[1:], want) {
		t.Errorf("left out %v, want %v", list.LeftOut, want)
	}
	list = parse(t, text, Choices{Prompt: list.Columns[1:]})
	if got, want := summary(list), "Boats drift. Duration: 8s / Gulls rise. Dialogue: Look! Duration: 2s"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestUnnamedFieldsKeepTheirReleasedNames(t *testing.T) {
	const text = "## Shot 1: Harbour\nSets the mood\n```\nBoats drift\n```\n## Shot 2: Pier\nEnds it\n```\nGulls rise\n```"
	for name, want := range map[string]string{"Title": "Harbour", "Other notes": "Sets the mood", "Unlabelled text": "Boats drift"} {
		list := parse(t, text, Choices{Prompt: []string{name}})
		if list.Shots[0].Prompt != want || !slices.Contains(list.Columns, name) || list.Choices.Prompt[0] != name {
			t.Errorf("choosing %s gives %+v, want %q", name, list, want)
		}
	}
}
