package mediafile

import "strings"

// readHEIF reads the properties of a HEIC or AVIF file's primary image (ISO/IEC 23008-12). The decoders
// report neither its colour space nor an AVIF's orientation.
func readHEIF(s *source) Description {
	const versionAndFlags, maxProperties = 4, 1 << 15
	child := func(parent Part, skip int64, name string) Part {
		for box, err := range Boxes(s, parent.Body+skip, parent.End) {
			if err == nil && box.Type == name {
				return box
			}
		}
		return Part{}
	}
	d := Description{Kind: KindImage}
	meta := child(Part{End: s.size}, 0, "meta")
	primary := s.body(child(meta, versionAndFlags, "pitm"), 8).from(versionAndFlags).unsigned()
	group := child(meta, versionAndFlags, "iprp")
	container := child(group, 0, "ipco")
	var properties []Part
	for box, err := range Boxes(s, container.Body, container.End) {
		if err != nil || len(properties) == maxProperties {
			break
		}
		properties = append(properties, box)
		d.Alpha = d.Alpha || box.Type == "auxC" && strings.Contains(string(s.body(box, 64)), "auxiliary:alpha")
	}
	orientations, turns := [4]int{1, 8, 3, 6}, int64(0) // as EXIF numbers them, by anticlockwise quarter turns
	for _, index := range propertiesOf(primary, s.body(child(group, 0, "ipma"), 1<<20)) {
		if index < 1 || index > len(properties) {
			continue
		}
		box := properties[index-1]
		switch p := s.body(box, 16); {
		case box.Type == "ispe":
			d.Width, d.Height = int(p.number(4, 4)), int(p.number(8, 4))
		case box.Type == "clap":
			d.Width, d.Height = int(p.number(0, 4)/max(1, p.number(4, 4))), int(p.number(8, 4)/max(1, p.number(12, 4)))
		case box.Type == "irot":
			turns = p.number(0, 1) & 3
		case box.Type == "imir":
			orientations = [2][4]int{{4, 5, 2, 7}, {2, 7, 4, 5}}[p.number(0, 1)&1]
		case box.Type == "colr" && p.matches("nclx"):
			d.Colour = newColour(uint64(p.number(4, 2)), uint64(p.number(6, 2)), uint64(p.number(8, 2)), p.number(10, 1)&0x80 != 0)
		case box.Type == "colr" && !d.HasProfile:
			s.addProfile(&d, box, 4)
		}
	}
	d.setOrientation(orientations[turns])
	return d
}

// propertiesOf returns the numbers, from 1, of the properties that an ipma box gives to an item.
func propertiesOf(item uint64, ipma fields) (indexes []int) {
	idBytes, indexBytes := 2, 1+int(ipma.number(3, 1)&1)
	if ipma.number(0, 1) > 0 {
		idBytes = 4
	}
	for entry := ipma.from(8); len(entry) > 0; {
		id, count := entry.number(0, idBytes), int(entry.number(idBytes, 1))
		entry = entry.from(idBytes + 1)
		if uint64(id) == item {
			for i := range count { // The first bit says whether the property is essential.
				indexes = append(indexes, int(entry.number(i*indexBytes, indexBytes))&^(1<<(8*indexBytes-1)))
			}
			break
		}
		entry = entry.from(count * indexBytes)
	}
	return indexes
}
