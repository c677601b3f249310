-- permitIDs splits a string into permit ids of 16 bytes each. Redisson before 3.17 uses ids of 32
-- hex digits. The caller passes such an id alone, after one marker byte, so the string has 33
-- bytes.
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
