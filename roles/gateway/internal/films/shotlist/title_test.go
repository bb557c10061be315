package shotlist

import "testing"

func TestAWordAmongShotNumbersKeepsTheTitles(t *testing.T) {
	list, err := Parse("Shot,Title,Description\npickup,Harbour,Boats at dawn\n2,Keeper,He locks the door\n", Choices{})
	if err != nil || len(list.Shots) != 2 || list.Shots[0].Title != "Harbour" || list.Shots[1].Title != "Keeper" {
		t.Errorf("got %+v, %v", list.Shots, err)
	}
}
