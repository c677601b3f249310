-- Splits the ids of permits, which have 16 bytes each. An id of Redisson before 3.17 has 32 digits.
-- It comes alone, after one byte that marks it.
local function permitIDs(text)
    if #text == 33 then
        return {text:sub(2)}
    end
    local ids = {}
    for i = 1, #text, 16 do
        ids[#ids + 1] = text:sub(i, i + 15)
    end
    return ids
end
