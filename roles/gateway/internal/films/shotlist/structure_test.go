package shotlist

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func parse(t testing.TB, text string, choices Choices) List {
	t.Helper()
	list, err := Parse(text, choices)
	if err != nil {
		t.Fatalf("%.200q: %v", text, err)
	}
	return list
}

func sample(t testing.TB, name string) string {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// summary lists the shots as "title=prompt", with the samples' four sentences shortened.
func summary(list List) string {
	var shots []string
	for _, s := range list.Shots {
		shots = append(shots, strings.TrimPrefix(s.Title+"="+s.Prompt, "="))
	}
	return strings.NewReplacer("Boats sit at their moorings in thick fog.", "①", "The keeper climbs the spiral stairs with a lamp.", "②",
		"A brass key turns in a rusty lock.", "③", "The beam sweeps across black water.", "④").Replace(strings.Join(shots, " / "))
}

func TestSampleLists(t *testing.T) {
	const bare, sized = "① / ② / ③ / ④", "① Size: Wide / ② Size: Medium / ③ Size: Close-up / ④ Size: Aerial"
	for name, want := range map[string]string{
		"bold-shot-and-prompt.txt":      bare,
		"cell-per-line.txt":             sized,
		"fenced.csv":                    "Harbour=① Camera: Wide / Stairs=The keeper climbs the stairs, lamp in hand. Camera: Handheld / Key=③ Camera: Static",
		"heading-and-bullets.txt":       "Harbour=Harbour. ① Size: Wide. Movement: Slow push in / Stairs=Stairs. ② Size: Medium. Movement: Handheld / Key=Key. ③ Size: Close-up. Movement: Static / Beam=Beam. ④ Size: Aerial. Movement: Orbit",
		"negative-prompt.tsv":           bare,
		"prompt-columns.csv":            "① Slow push in / ② Handheld / ③ Static / ④ Orbit",
		"scene-dash-shot.txt":           bare,
		"table-per-scene.txt":           strings.ReplaceAll(sized, "Size", "Shot Type"),
		"table-slash-header.txt":        "① Dialogue / audio: Wind, gulls. / ② Dialogue / audio: Wind, gulls. / ③ Dialogue / audio: Wind, gulls. / ④ Dialogue / audio: Wind, gulls.",
		"table-with-notes.txt":          strings.ReplaceAll(sized, "Size", "Shot Type"),
		"word-table-two-paragraphs.tsv": "① Size: Wide / ② Rain starts to fall. Size: Medium / ③ Size: Close-up / ④ Size: Aerial",
		"title-block.tsv": "① Subject: Keeper. Shot Size: Wide. Shot Type: Eye level. Movement: Slow push in. Lens: 35mm. Sound: Boom / ② Subject: Keeper. Shot Size: Medium. Shot Type: Eye level. Movement: Handheld. Lens: 35mm. Sound: Boom / " +
			"③ Subject: Keeper. Shot Size: Close-up. Shot Type: Eye level. Movement: Static. Lens: 35mm. Sound: Boom / ④ Subject: Keeper. Shot Size: Aerial. Shot Type: Eye level. Movement: Orbit. Lens: 35mm. Sound: Boom",
	} {
		if got := summary(parse(t, sample(t, name), Choices{})); got != want {
			t.Errorf("%s gives %s, want %s", name, got, want)
		}
	}
}

func TestLayouts(t *testing.T) {
	const bare, titled, headed = "① / ②", "Harbour=① / Stairs=②", "Harbour=Harbour. ① / Stairs=Stairs. ②"
	expand := strings.NewReplacer("①", "Boats sit at their moorings in thick fog.", "②", "The keeper climbs the spiral stairs with a lamp.")
	for _, c := range [][2]string{
		{"Here is your list:\n\n1. ①\n2. ②\n\nLet me know what you think!", bare},
		{"## Morning\n- ①\n- ②\n## Night\n- ①\n- ②", bare + " / " + bare},
		{"Scene 1\n①\n②\nScene 2\n①\n②", bare + " / " + bare},
		{"## Harbour\n①\n## Stairs\n②", headed},
		{"Scene 1: Harbour\n①\n\nScene 2: Stairs\n②", headed},
		{"1. **Harbour** (5s) – ①\n2. **Stairs** (4s) – ②", "Harbour=Harbour – ① / Stairs=Stairs – ②"},
		{"1. Harbour\n   - ①\n2. Stairs\n   - ②", headed},
		{"•\tHarbour\n\t◦\t①\n•\tStairs\n\t◦\t②", headed},
		{"Title: Harbour\nPrompt: ①\nTitle: Stairs\nPrompt: ②", titled},
		{"[\n{\n\"title\": \"Harbour\",\n\"prompt\": \"①\"\n},\n{\n\"title\": \"Stairs\",\n\"prompt\": \"②\"\n}\n]", titled},
		{"## Shot 1: Harbour\n**Prompt:**\n\n```\n①\n```\nNegative prompt: blur\n## Shot 2: Stairs\n**Prompt:**\n> ②", titled},
		{"## Shot 1\n| Field | Value |\n|-|-|\n| Action | ① |\n## Shot 2\n| Field | Value |\n|-|-|\n| Action | ② |", bare},
		{"### Shot 1: Harbour\n- Duration: 5 s\n- Description: ①", "Harbour=Harbour. ①"},
		{"0:00–0:05 ①\n0:05–0:09 ②", bare},
		{"## Long cut\n- **0s-5s:** ①\n- **5s-9s:** ②\n### Keys\n- Press C for the cinematic view\n- Press H to hide the display\n## Short cut\nTo do", bare},
		{"<①>\nNarrator: It began.\n\n[②]\nNarrator: It ended.", "① Narrator: It began. / ② Narrator: It ended."},
		{"## Shot 1\n①\n[Visual: ②]\n①\n\n**Settings:**\n- Style: attached\n## Shot 2\n②", "① Visual: ② ① Settings: Style: attached / ②"},
		{"**S01 Harbour**\n> ①\n\n**S02 Stairs** (beat 2)\n> ②", "Harbour=Harbour. ① / Stairs (beat 2)=Stairs (beat 2). ②"},
		{"Shot\tPrompt\n1E+00\t①\n２\t\x1b[32m②\x1b[0m", bare},
		{"Shot,Prompt,Negative prompt\n1,,blurry\n2,,blurry", ""},
		{"Shot,Prompt,Notes", ""},
		{"soft light; slow motion\nhard light; rain", "soft light; slow motion / hard light; rain"},
		{"FADE IN:\n\nEXT. PIER - DAY\n\n①\n\nCUT TO:\n\nINT. TOWER\n\n②\n\n①\n\nFADE OUT.", "EXT. PIER - DAY. ① / INT. TOWER. ② ①"},
		{"1. EXT. PIER - DAY\n1A. ①\n1B. ②\n2. INT. TOWER\n2A. ①", bare + " / ①"},
		{"EXT. PIER - DAY\nShot 1: ①\nINT. TOWER\nShot 2: ②", bare},
		{"EXT. PIER - DAY\n- ①\n- ②\nINT. TOWER\n- ①", bare + " / ①"},
		{"Shot 1\nEXT. PIER\n①\nShot 2\nINT. TOWER\n②", "EXT. PIER. ① / INT. TOWER. ②"},
		{"1. EXT. PIER\n①\n2. ②", "EXT. PIER=EXT. PIER. ① / ②"},
		{"### Shot 1: Harbour\n*Sets the mood.*\n```text\n①\n```\n### Shot 2: Stairs\n```\n②\n```\nWould you like more?", titled},
		{"### Shot 1: Harbour\n①\n```sh\nls\n```\n### Shot 2: Stairs\n②", "Harbour=Harbour. ① ls / Stairs=Stairs. ②"},
		{"SHOT ONE\n①\nSHOT TWO\n②", bare},
		{"Сцена 1. Порт\nКадр 1. ①\nСцена 2. Маяк\nКадр 2. ②", bare},
		{"## 视频1：港\n①\n## 视频2：塔\n②\n## 步骤\n打开网站", "视频1：港=港. ① / 视频2：塔=塔. ②"},
		{"Nr;Bildinhalt;Anmerkung\n1;Boote;①\n2;Treppe;②", "Boote. Anmerkung: ① / Treppe. Anmerkung: ②"},
		{"•\tHarbour\no\t①\n•\tStairs\no\t②", headed},
		{"- ①\n- Camera: Pan\n- ②\n- Camera: Tilt", "① Camera: Pan / ② Camera: Tilt"},
		{"## Scene 1\n- Wide shot: ①\n- Drone shot: ②\n## Scene 2\n- Wide shot: ②", "Wide shot=Wide shot: ① / Drone shot=Drone shot: ② / Wide shot=Wide shot: ②"},
		{"Shot 1\n①\nAvoid: blur\nShot 2\nNegative space: ②\nShot 3\n①", "① / Negative space: ② / ①"},
		{"Shot 1\n- 0-2s: ①\n- 2-4s: ②\nShot 2\n- 0-2s: ②", "0-2s: ① 2-4s: ② / 0-2s: ②"},
		{"VIDEO\tNARRATION\n①\t② ②\n②\t① ①", "① NARRATION: ② ② / ② NARRATION: ① ①"},
		{"VIDEO\tAUDIO\tCast\n港\t②\tAll", "港. AUDIO: ② Cast: All"},
		{"## Shot 1: ② ② ②\n①\n## Shot 2\n②", "② ② ② ① / ②"},
		{"Image prompt\tVideo prompt\tOther prompt\n①\tPan\t②", "① Pan"},
		{"#\tAction\n1\t①\nDay\t\n2\t②\nNight\t\n2A\t①", bare + " / ①"},
		{"## Beat 1\n①\n## Beat 2\n②", "Beat 1=① / Beat 2=②"},
		{"Opname 1: ①\nOpname 2: ②", "Opname 1=① / Opname 2=②"},
		{"1. Apollo 11: ①\n2. Room 2: ②", "Apollo 11=Apollo 11: ① / Room 2=Room 2: ②"},
		{"## Shot 1 of 2: Harbour\n①\n## Shot 2/2: Stairs\n②", headed},
		{"Shot\tAction\nShot 1: Harbour\t①\nShot 2: Stairs\t②", headed},
		{"Shot\tAction\n1. Harbour\t①\n2. Stairs\t②", headed},
		{"Shot\tAction\nSC01_SH010\t①\nSC01_SH020\t②", "SC01_SH010=① / SC01_SH020=②"},
		{"Plano\tAcción\nPlano 1\t①\nPlano 2\t②", bare},
		{"## Shot 1 - Harbour - 5s\n①\n## Shot 2 - Stairs (3 Sekunden)\n②", headed},
		{"1. Paris (1920s)\n①\n2. ②", "Paris (1920s)=Paris (1920s). ① / ②"},
		{"Shot 1\n![Frame](1.png)\n①\nDuration: 5s\nShot 2\n②", bare},
		{"Shot 1\nLength: 5s | Camera: Pan\n①\nShot 2\nLength: 3s | Camera: Tilt\n②", "① Camera: Pan / ② Camera: Tilt"},
		{"#\tAction\tDone\tLink\n1\t①\tTRUE\thttps://example.com/1\n2\t②\tFALSE\t", bare},
		{"Room 9: ①\nRoom 9: ②", "Room 9=Room 9: ① / Room 9=Room 9: ②"},
		{"Shot 1\n①\nNegative prompt: blur\nextra fingers\nShot 2\n②\nNegative prompt: text,\nCGI", bare},
		{"Shot 1: ① Shot 2: ②", bare},
		{`[{"shot": 1, "prompt": "①", "duration": 5}, {"shot": 2, "prompt": "②", "duration": 5}]`, bare},
		{`{"1": {"action": "①"}, "2": {"action": "②"}}`, bare},
		{"Nr;Bild\n1;①\n2;②", bare},
		{"1,Harbour,①\n2,Stairs,②", headed},
		{"My film\nShot,Description\nOutside\n1,①\nInside,\n2,②\nTotal,two shots", bare},
		{"| Prop | Description |\n|-|-|\n| Key | Brass |\n\n| # | Action |\n|-|-|\n| 1 | ① |\n\nLater\n\n| 2 | ② | | 3 | ① |", bare + " / ①"},
		{"Keeper: ①\nKeeper: ②\nThe light: ①", "Keeper=Keeper: ① / Keeper=Keeper: ② / The light=The light: ①"},
		{"wide shot, soft light, slow motion\nlow angle, hard light, action scene", "wide shot, soft light, slow motion / low angle, hard light, action scene"},
	} {
		if list := parse(t, expand.Replace(c[0]), Choices{}); summary(list) != c[1] {
			t.Errorf("%q gives %s with %v, want %s", c[0], summary(list), list.Choices, c[1])
		}
	}
}

func TestChoicesOverrideTheParser(t *testing.T) {
	list := parse(t, sample(t, "heading-and-bullets.txt"), Choices{Prompt: []string{"Movement", "gone", "Size", "Size"}})
	if list.Shots[0] != (Shot{Title: "Harbour", Prompt: "Movement: Slow push in. Size: Wide"}) || len(list.LeftOut) != 8 || list.LeftOut[1].Number != 5 {
		t.Errorf("other fields give %+v", list)
	}
	text := sample(t, "table-with-notes.txt")
	if list = parse(t, text, Choices{Split: "Bullets, such as “- Start slowly.”"}); len(list.Shots) != 4 || list.Shots[0].Prompt != "Start slowly." {
		t.Errorf("another split gives %+v", list)
	}
}

// Each @ becomes a word that only its line has, so the check doesn't rely on the parser's own accounting.
func TestEveryLineIsInAShotOrLeftOut(t *testing.T) {
	random, word := rand.New(rand.NewPCG(8, 1)), regexp.MustCompile(`word\d+x`)
	forms := []string{
		"", "", "@", "The @ drifts.", "# @", "### Shot 2: @", "**Shot 1.1** @", "Scene 3: @", "- @", "  - @", "4. @", "1-2 @", "**@**", "@:", "> @", "[@]", "Notes:", "0:05 @",
		"Prompt: @", "- **Camera:** @", "Notes: @", "Negative prompt: @", "| # | Description |\n|--|--|", "| 1 | @ |", "| @ | @ | @ |", "```", "---",
		"Shot,Prompt,Notes", "1,@,@", "2,,@", "3,\"@\n@\",", "4,@,\"@\n@\"", "Shot\tAction\tNotes", "1\t@", "@\t@", "\"@", "Shot\nNotes\nAction\n1\n@\n@",
	}
	for round := range 800 {
		text, some := "", random.Perm(len(forms))[:2+random.IntN(8)]
		for range random.IntN(25) {
			text += forms[some[random.IntN(len(some))]] + "\n"
		}
		if round%50 == 0 {
			text = "@\nTitle,Prompt,Set aside,Notes\n@,\"@\n@\",,\n\n,,,@\n@,,yes,"
		}
		lines := strings.Split(text, "\n")
		for i := range lines {
			lines[i] = strings.ReplaceAll(lines[i], "@", fmt.Sprintf("word%dx", i))
		}
		text = strings.Join(lines, "\n")
		first := parse(t, text, Choices{})
		lists := []List{first}
		if len(first.Columns) > 0 {
			lists = append(lists, parse(t, text, Choices{Split: first.Splits[random.IntN(len(first.Splits))]}), parse(t, text, Choices{Prompt: first.Columns[random.IntN(len(first.Columns)):]}))
		}
		for _, list := range lists {
			shots := summary(list)
			for i, line := range lines {
				own, isLeftOut := word.FindString(line), slices.Contains(list.LeftOut, Line{i + 1, strings.TrimSpace(line), false})
				isLabel := strings.Contains(strings.Join(list.Columns, " "), own)
				isPartial := slices.ContainsFunc(list.LeftOut, func(l Line) bool { return l.Partial && strings.Contains(l.Text, own) })
				if own != "" && !isLabel && !isPartial && strings.Contains(shots, own) == isLeftOut {
					t.Fatalf("line %d of %q must be in a shot or left out, and not both: %+v", i+1, text, list)
				}
			}
		}
	}
}

// BenchmarkParse reports the same MB/s at each size if the time is linear.
func BenchmarkParse(b *testing.B) {
	for name, form := range map[string][2]string{
		"headings":        {"", sample(b, "heading-and-bullets.txt")},
		"tables":          {"", sample(b, "table-per-scene.txt")},
		"one line":        {"", "*a (1 "},
		"one row":         {"Shot,Prompt\n", "ab,"},
		"one shot":        {"Shot 1\nShot 2\n", "And then the boat drifts away\n"},
		"pipes":           {"|#|Prompt|\n|-|-|\n", "|1|ab|"},
		"open quotes":     {"Shot,Prompt\n", "1,\"a boat \"\" drifts far away\n"},
		"tall row":        {"Shot,Prompt\n", "\"a boat drifts\nfar away from here\","},
		"tall prose":      {"", "a boat drifts far away\",\"b\",\"c\n"},
		"distinct labels": {"Shot 1\nShot 2\n", "**Label @:** a boat drifts away\n"},
		"distinct tables": {"", "|ab@|cd|\n|-|-|\n|a boat|drifts away|\n"},
		"exported":        {"Title,Prompt,Set aside\n", "Boat,\"It drifts, far away\",\n"},
	} {
		for _, part := range []int{16, 4, 1} {
			text := form[0]
			for i := range min(maxBytes/(len(form[1])+3*strings.Count(form[1], "@")), maxLines*100/max(1, 100*strings.Count(form[1], "\n"))) / part * 99 / 100 {
				text += strings.ReplaceAll(form[1], "@", fmt.Sprint(i))
			}
			b.Run(fmt.Sprintf("%s/%dkB", name, len(text)>>10), func(b *testing.B) {
				b.SetBytes(int64(len(text)))
				for b.Loop() {
					parse(b, text, Choices{})
				}
			})
		}
	}
}
