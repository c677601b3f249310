package memredis

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

func hset(s *Server, args []string) any {
	if len(args)%2 == 0 {
		return failure("ERR wrong number of arguments for 'hset' command")
	}
	h, right := valueForWrite[hash](s, args[0])
	if !right {
		return wrongType
	}
	added := 0
	for i := 1; i < len(args); i += 2 {
		if h.set(args[i], args[i+1]) {
			added++
		}
	}
	s.finishWrite(args[0])
	return intReply(added)
}

func hget(h *hash, args []string) any {
	if value, found := h.values[args[0]]; found {
		return value.text
	}
	return nil
}

func hmget(h *hash, fields []string) any {
	reply := make([]any, len(fields))
	for i, field := range fields {
		reply[i] = hget(h, []string{field})
	}
	return reply
}

func hexists(h *hash, args []string) any {
	_, found := h.values[args[0]]
	return boolReply(found)
}

func hlen(h *hash, _ []string) any { return intReply(len(h.values)) }

func hkeys(h *hash, _ []string) any {
	reply := make([]any, len(h.values))
	for i, field := range h.fields() {
		reply[i] = field
	}
	return reply
}

func hgetall(h *hash, _ []string) any {
	reply := make(pairs, 0, 2*len(h.values))
	for _, field := range h.fields() {
		reply = append(reply, field, h.values[field].text)
	}
	return reply
}

func parseScore(text string) (float64, bool) {
	score, err := strconv.ParseFloat(text, 64)
	return score, err == nil && !math.IsNaN(score)
}

// zadd adds members, without options.
func zadd(s *Server, args []string) any {
	onlyNew := strings.EqualFold(args[1], "nx")
	if onlyNew {
		args = slices.Concat(args[:1], args[2:])
	}
	if len(args)%2 == 0 {
		return syntaxError
	}
	scores := make([]float64, len(args)/2)
	for i := range scores {
		var valid bool
		scores[i], valid = parseScore(args[2*i+1])
		if !valid {
			return notFloat
		}
	}
	z, right := valueForWrite[sortedSet](s, args[0])
	if !right {
		return wrongType
	}
	added := 0
	for i, score := range scores {
		if onlyNew && z.find(args[2*i+2]) >= 0 {
			continue
		}
		if z.set(args[2*i+2], score) {
			added++
		}
	}
	s.finishWrite(args[0])
	return intReply(added)
}

func zincrby(s *Server, args []string) any {
	by, valid := parseScore(args[1])
	if !valid {
		return notFloat
	}
	z, right := valueForWrite[sortedSet](s, args[0])
	if !right {
		return wrongType
	}
	if i := z.find(args[2]); i >= 0 {
		by += z.members[i].score
	}
	z.set(args[2], by)
	s.finishWrite(args[0])
	return double(by)
}

func zcard(z *sortedSet, _ []string) any { return intReply(len(z.members)) }

// zcount knows inclusive bounds alone.
func zcount(s *Server, args []string) any {
	reply := zrangeByScore(s, args)
	if members, found := reply.([]any); found {
		return intReply(len(members))
	}
	return reply
}

func zrangeByScore(s *Server, args []string) any {
	least, validA := parseScore(args[1])
	most, validB := parseScore(args[2])
	if !validA || !validB {
		return failure("ERR min or max is not a float")
	}
	z, right := readValue[*sortedSet](s, args[0])
	if z == nil {
		return replyForMissing(right, []any{})
	}
	members := []any{}
	for _, m := range z.members {
		if least <= m.score && m.score <= most {
			members = append(members, m.name)
		}
	}
	return members
}

func zscore(z *sortedSet, args []string) any {
	if i := z.find(args[0]); i >= 0 {
		return double(z.members[i].score)
	}
	return nil
}

// zrange knows ranks with the option WITHSCORES, and BYSCORE without further options.
func zrange(s *Server, args []string) any {
	if len(args) == 4 && strings.EqualFold(args[3], "byscore") {
		return zrangeByScore(s, args)
	}
	first, errA := strconv.Atoi(args[1])
	last, errB := strconv.Atoi(args[2])
	if errA != nil || errB != nil {
		return notInteger
	}
	withScores := len(args) == 4 && strings.EqualFold(args[3], "withscores")
	if len(args) > 3 && !withScores {
		return syntaxError
	}
	z, right := readValue[*sortedSet](s, args[0])
	if z == nil {
		return replyForMissing(right, []any{})
	}
	members := itemsInRange(z.members, first, last)
	if withScores {
		return ranked(members)
	}
	reply := []any{}
	for _, member := range members {
		reply = append(reply, member.name)
	}
	return reply
}
