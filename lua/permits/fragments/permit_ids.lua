-- permitIDs splits a string into permit ids of 16 bytes each. Redisson before 3.17 uses ids of 32
-- hex digits, which would look like two ids. So the caller passes such an id alone, with "=" in
-- front, and the length 33 identifies that case.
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
