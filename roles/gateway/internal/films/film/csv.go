package film

import (
	"strconv"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/spreadsheet"
)

var csvHeader = []string{"Shot number", "Title", "Prompt", "Set aside", "Title from prompt"}

// ShotNumbers returns the numbers that the Film page shows, by shot ID. A shot that is set aside has none.
func (f *Film) ShotNumbers() map[string]int {
	numbers := map[string]int{}
	for _, shot := range f.Shots {
		if !shot.Aside {
			numbers[shot.ID] = len(numbers) + 1
		}
	}
	return numbers
}

// CSV returns the shot list in a form that Add shots reads back unchanged.
func (f *Film) CSV() []byte {
	rows, numbers, yes := [][]string{csvHeader}, f.ShotNumbers(), map[bool]string{true: "yes"}
	for _, s := range f.Shots {
		number := ""
		if !s.Aside {
			number = strconv.Itoa(numbers[s.ID])
		}
		rows = append(rows, []string{number, spreadsheet.Text(s.Title), spreadsheet.Text(cluster.Clip(s.Prompt, maxPrompt)), yes[s.Aside], yes[s.FromPrompt]})
	}
	return spreadsheet.CSV(rows)
}
