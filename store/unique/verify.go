package unique

import "fmt"

// Verify checks that each key is in all orders. present reports whether a segment is still in the AOF.
func (k *Table) Verify(present func(segment uint32) bool) error {
	named, over, listed := 0, 0, 0
	for name, o := range k.byName {
		for ; o != nil; o = o.next {
			named++
			if o.Name != name || k.byID[o.ID] != o {
				return fmt.Errorf("job %s is listed with the key %q", o.ID, name)
			}
		}
	}
	for _, o := range k.byID {
		if o.Over && o.Until != 0 {
			over++
		}
	}
	for o, last := k.records.newer, uint32(0); o != &k.records; o = o.newer {
		listed++
		if present(o.RecordedIn) && o.RecordedIn < last {
			return fmt.Errorf("the record of the key of job %s in segment %d is listed after one in %d", o.ID, o.RecordedIn, last)
		}
		last = max(last, o.RecordedIn)
	}
	if all := len(k.byID); all != named || all != listed || over != k.over.Len() || over != k.kept.Len() {
		return fmt.Errorf("%d keys: %d by name, %d records, %d over of %d", all, named, listed, over, k.over.Len())
	}
	return nil
}
