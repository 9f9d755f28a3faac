package jobid

import "strconv"

// Number is a short name of a job, for clients that cannot handle ids. It is below 2^53, so a float holds it exactly:
//
//	the first 4 bits of Hash | Sum 32 | 17 further random bits
//
// So each holder finds the job in its index, and needs no table of numbers.
type Number uint64

const (
	numberBits      = 53
	numberSumShift  = 17
	numberHashShift = numberSumShift + 32
	droppedHashBits = 12
)

// Number returns the number of the job.
func (id *ID) Number() Number {
	further := id.Rank() >> 32 & (1<<numberSumShift - 1)
	return Number(uint64(id.Hash()>>droppedHashBits)<<numberHashShift | uint64(id.Sum())<<numberSumShift | further)
}

// ParseNumber reads a number in decimal.
func ParseNumber(text []byte) (n Number, ok bool) {
	if len(text) == 0 || text[0] > '9' { // an id, for which ParseUint would allocate an error
		return 0, false
	}
	value, err := strconv.ParseUint(string(text), 10, numberBits)
	return Number(value), err == nil
}

// Sum returns the Sum of the ids with this number.
func (n Number) Sum() uint32 { return uint32(n >> numberSumShift) }

// Hashes returns the lowest and the highest Hash of the ids with this number.
func (n Number) Hashes() (low, high uint16) {
	low = uint16(n>>numberHashShift) << droppedHashBits
	return low, low | (1<<droppedHashBits - 1)
}
