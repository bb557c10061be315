package rgthree

import (
	"slices"
	"testing"
)

func TestTrainedWordsAreSummedSortedAndEscaped(t *testing.T) {
	for metadata, want := range map[string][]trainedWord{
		`{"ss_tag_frequency":"{\"day\":{\"rain\":2,\"fog\":3},\"night\":{\"rain\":2,\"<b>\":3}}"}`: {
			{"rain", 4, true}, {"&lt;b&gt;", 3, true}, {"fog", 3, true},
		},
		`{"ss_tag_frequency":"{\"day\":"}`: nil,
		`{"ss_tag_frequency":7}`:           nil,
		``:                                 nil,
	} {
		info := modelInfo{Raw: map[string]map[string]string{}}
		if info.addMetadata([]byte(metadata)); !slices.Equal(info.TrainedWords, want) {
			t.Errorf("%s: got %v, want %v", metadata, info.TrainedWords, want)
		}
	}
}
